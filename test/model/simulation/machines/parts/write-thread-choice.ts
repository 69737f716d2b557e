/**
 * Takes the place of `node/replica/storage/write-thread-choice.ts`: only a write that takes time can be torn by a power failure.
 */
export class WriteThreadChoice {
  usesEventLoop(): boolean {
    return false;
  }

  record(): void {}
}
