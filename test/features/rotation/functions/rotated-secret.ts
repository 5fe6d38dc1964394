// A secret in memory that is taken through the four steps, one rotation after the other.
import assert from "node:assert/strict";
import { builtInFunction } from "../../../../src/features/rotation/function-at.ts";
import type {
  Finding,
  RotationCall,
  RotationFunction,
} from "../../../../src/features/rotation/functions/rotation-function.ts";
import { MemorySecrets } from "../../../support/memory-secrets.ts";

type Step = "createSecret" | "setSecret" | "testSecret" | "finishSecret";

export interface Credential {
  readonly username: string;
  readonly password: string;
}

export class RotatedSecret {
  readonly secrets: MemorySecrets;
  readonly #function: RotationFunction;
  #rotations = 0;

  constructor(functionName: string, current: object) {
    const found = builtInFunction(functionName);
    assert(found);
    this.#function = found;
    this.secrets = new MemorySecrets(current);
  }

  /** A check that must pass, then a rotation's first attempt as a leader makes it. */
  async checkAndRotate(): Promise<void> {
    assert.equal(await this.problem(), undefined);
    await this.rotateFirstTime();
  }

  async rotateFirstTime(): Promise<void> {
    this.begin();
    await this.run("createSecret");
    await this.setWith({ isTargetUntouched: true });
    await this.run("testSecret", "finishSecret");
  }

  /** Why a check fails, if it does. */
  async problem(): Promise<string | undefined> {
    return (await this.check()).find(({ verdict }) => verdict === "fails")?.sentence;
  }

  /** A whole rotation. `pending` is for passwords that no generator would make. */
  async rotate(pending?: object): Promise<void> {
    this.begin(pending);
    await this.run("createSecret", "setSecret", "testSecret", "finishSecret");
  }

  begin(pending?: object): void {
    this.#rotations += 1;
    this.secrets.reserve(this.#token, pending && JSON.stringify(pending));
  }

  async run(...steps: readonly Step[]): Promise<void> {
    for (const step of steps) await this.#function[step](this.call());
  }

  async setWith(more: Partial<RotationCall>): Promise<void> {
    await this.#function.setSecret({ ...this.call(), ...more });
  }

  async check(): Promise<readonly Finding[]> {
    return (await this.#function.check?.(this.call())) ?? [];
  }

  call(): RotationCall {
    const { secrets } = this;
    const signal = new AbortController().signal;
    return { secretArn: secrets.arn, clientRequestToken: this.#token, secrets, signal };
  }

  valueAt(label: string): Credential {
    return JSON.parse(this.secrets.valueAt(label) ?? "") as Credential;
  }

  get #token(): string {
    return `rotation-${this.#rotations}`;
  }
}
