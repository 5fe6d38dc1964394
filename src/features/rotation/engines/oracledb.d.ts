// Types for the parts of Oracle's driver that we use. The package ships none.
declare module "oracledb" {
  export interface Connection {
    callTimeout: number;
    execute(
      statement: string,
      values: readonly string[],
    ): Promise<{ readonly rows?: readonly (readonly unknown[])[] }>;
    changePassword(username: string, former: string, next: string): Promise<void>;
    close(options?: { readonly drop: boolean }): Promise<void>;
  }

  interface Driver {
    getConnection(login: {
      readonly user: string;
      readonly password: string;
      readonly connectString: string;
    }): Promise<Connection>;
  }

  const driver: Driver;
  // eslint-disable-next-line holdfast/no-default-export -- so the package has it
  export default driver;
}
