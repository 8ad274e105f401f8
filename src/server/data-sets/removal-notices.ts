import { type Files, isFenbuError } from '../../platform/base/index.ts'

const PREFIX = 'removed-by-'

/**
 * The members that have told this server that it was removed from the cluster. Its own log may never get that change,
 * and the members forget it when they restart. Each notice is the name of an empty file, so it cannot be torn.
 */
export class RemovalNotices {
  readonly #files: Files
  readonly #folder: string
  readonly #members: Set<string>
  #isStored = true
  #storing: Promise<void> | undefined

  private constructor(files: Files, folder: string, members: readonly string[]) {
    this.#files = files
    this.#folder = folder
    this.#members = new Set(members)
  }

  /** Rejects with `FILE_…`. */
  static async open(files: Files, folder: string): Promise<RemovalNotices> {
    await files.makeFolder(folder)
    return new RemovalNotices(files, folder, await storedIn(files, folder))
  }

  has(member: string): boolean {
    return this.#members.has(member)
  }

  /** Adds the notices of these members, and starts to store all changes. After a failure, the next call tries again. */
  record(members: readonly string[]): void {
    for (const member of members) {
      this.#isStored &&= this.has(member)
      this.#members.add(member)
    }
    if (this.#isStored || this.#storing) return
    this.#storing = this.#store().finally(() => {
      this.#storing = undefined
    })
  }

  withdraw(member: string): void {
    if (this.#members.delete(member)) this.#isStored = false
  }

  async close(): Promise<void> {
    await this.#storing
    this.record([])
    await this.#storing
  }

  async #store(): Promise<void> {
    const files = this.#files
    const pathOf = (member: string): string => `${this.#folder}/${PREFIX}${member}`
    this.#isStored = true
    try {
      const stored = await storedIn(files, this.#folder)
      for (const member of stored) if (!this.has(member)) await files.remove(pathOf(member))
      for (const member of [...this.#members])
        if (!stored.includes(member)) await (await files.open(pathOf(member), 'create')).close()
      await files.syncFolder(this.#folder)
    } catch (error) {
      if (!isFenbuError(error)) throw error
      // The server refuses requests meanwhile, and the log reports a full or failing disk.
      this.#isStored = false
    }
  }
}

async function storedIn(files: Files, folder: string): Promise<string[]> {
  const names = await files.list(folder)
  return names.flatMap((name) => (name.startsWith(PREFIX) ? name.slice(PREFIX.length) : []))
}
