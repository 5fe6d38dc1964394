// The form for database credentials. It writes the JSON that the built-in rotation functions read.
import Button from "@cloudscape-design/components/button";
import ColumnLayout from "@cloudscape-design/components/column-layout";
import FormField from "@cloudscape-design/components/form-field";
import type { ReactNode } from "react";
import { useCan } from "../ui/can.ts";
import { useChange } from "../ui/change.ts";
import { Choice, TextField, TextInput } from "../ui/fields.tsx";
import { SecretInput } from "../ui/name-inputs.tsx";
import { ValueArea } from "../values/editor.tsx";

const engines = {
  postgres: "PostgreSQL",
  mysql: "MySQL",
  mariadb: "MariaDB",
  sqlserver: "SQL Server",
  oracle: "Oracle",
  redshift: "Amazon Redshift",
  mongo: "MongoDB",
  redis: "Redis",
};

const ports: Readonly<Record<keyof typeof engines, number>> = {
  postgres: 5432,
  mysql: 3306,
  mariadb: 3306,
  sqlserver: 1433,
  oracle: 1521,
  redshift: 5439,
  mongo: 27017,
  redis: 6379,
};

const tlsModes = { verified: "Required, with a verified certificate", off: "Off" };

export type Database = Readonly<
  Record<"host" | "port" | "dbname" | "username" | "password" | "sslrootcert" | "masterarn", string>
> & {
  readonly engine: keyof typeof engines;
  readonly tls: keyof typeof tlsModes;
};

export const emptyDatabase: Database = {
  engine: "postgres",
  host: "",
  port: "",
  dbname: "",
  username: "",
  password: "",
  tls: "verified",
  sslrootcert: "",
  masterarn: "",
};

export function databaseJson(database: Database): string {
  const { engine, host, port, dbname, username, password, tls, sslrootcert } = database;
  const masterarn = database.masterarn.trim();
  const where = { host: host.trim(), port: Number(port) || ports[engine] };
  return JSON.stringify({
    engine,
    ...where,
    ...(dbname && { dbname }),
    username,
    password,
    ...(tls === "off" ? { ssl: false } : sslrootcert.trim() && { sslrootcert }),
    ...(masterarn && { masterarn }),
  });
}

export function databaseProblem({ host, port, username, password }: Database): string | undefined {
  if ([host.trim(), username, password].includes("")) {
    return "Enter the host, the user name and the password.";
  }
  const isPort = port === "" || (/^[1-9]\d*$/.test(port) && Number(port) <= 65_535);
  return isPort ? undefined : "The port is a number from 1 to 65535.";
}

interface DatabaseFormProps {
  readonly value: Database;
  readonly onChange: (update: (database: Database) => Database) => void;
}

export function DatabaseForm({ value, onChange }: DatabaseFormProps): ReactNode {
  const field = <Name extends keyof Database>(name: Name) => ({
    value: value[name],
    onChange: (text: Database[Name]) => {
      onChange((database) => ({ ...database, [name]: text }));
    },
  });
  const generate = useChange("GetRandomPassword", {
    onSuccess: ({ randomPassword = "" }) => {
      field("password").onChange(randomPassword);
    },
  });
  const mayGenerate = useCan("GetRandomPassword");
  return (
    <ColumnLayout columns={2}>
      <FormField label="Engine">
        <Choice options={engines} {...field("engine")} />
      </FormField>
      <TextField label="Database (optional)" {...field("dbname")} />
      <TextField label="Host" {...field("host")} />
      <TextField label="Port" placeholder={String(ports[value.engine])} {...field("port")} />
      <TextField label="User name" {...field("username")} />
      <FormField label="Password">
        <div className="row">
          <div className="grow mono">
            <TextInput {...field("password")} />
          </div>
          {mayGenerate && (
            <Button
              formAction="none"
              loading={generate.isPending}
              onClick={() => void generate.run({ excludePunctuation: true })}
            >
              Generate
            </Button>
          )}
        </div>
      </FormField>
      <FormField label="TLS">
        <Choice options={tlsModes} {...field("tls")} />
      </FormField>
      <FormField
        label="Superuser's secret (optional)"
        constraintText="Its name or ARN. Rotation with alternating users needs it."
      >
        <SecretInput {...field("masterarn")} />
      </FormField>
      {value.tls === "verified" && (
        <FormField
          label="CA certificates (optional)"
          constraintText="In PEM. Empty for the system's."
        >
          <ValueArea minRows={2} {...field("sslrootcert")} />
        </FormField>
      )}
    </ColumnLayout>
  );
}
