/** Takes the place of `node/server/auth/passwords.ts`: bcrypt takes long by design, and runs on other threads. */
import { machine } from "simulated:machine";

const HASH_MS = 60;

export class Passwords {
  async hash(password: string): Promise<string> {
    await new Promise<void>((resolve) => machine.after(HASH_MS, resolve));
    return `hash of ${password}`;
  }

  async matches(password: string, hash: string | null): Promise<boolean> {
    return (await this.hash(password)) === hash;
  }

  /** No login waits for a turn here. */
  heaviest(): null {
    return null;
  }

  close(): void {}
}
