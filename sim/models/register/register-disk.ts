import type { ExploredDisk, Fingerprint } from '../../simulator/index.ts'

/** The newest version that was written. */
export class RegisterDisk implements ExploredDisk<number> {
  version: number

  constructor(version = 0) {
    this.version = version
  }

  write(version: number): void {
    this.version = version
  }

  copy(): RegisterDisk {
    return new RegisterDisk(this.version)
  }

  fingerprint(into: Fingerprint): void {
    into.number(this.version)
  }
}
