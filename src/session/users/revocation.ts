import { isDeviceRecord, isLive } from '../core/index.ts'
import { type Records, UNREADABLE } from '../records/records.ts'
import type { Devices } from './devices.ts'
import { type Entry, entriesOf, inBatches } from './user-index.ts'

/** A device that leaves its session during the first pass has its device record listed in the second. */
const SEARCHING_PASSES = 2

/**
 * One revocation of some devices of a user. It marks them and ends their records, in passes over the user's index, until a pass
 * finds nothing more. A request stores its session before it reads the mark, so it either finds the mark or is in the next pass.
 * Only the first passes look for devices, so that fresh logins cannot keep the revocation running.
 */
export class Revocation {
  readonly #records: Records
  readonly #devices: Devices
  readonly #userKey: string
  readonly #marked = new Set<string>()
  /** The devices whose live session this revocation has ended. */
  readonly #ended = new Set<string>()
  /** The devices of the listed sessions that a request had ended or logged out first, by key. */
  readonly #overtaken = new Map<string, string>()

  constructor(records: Records, devices: Devices, userKey: string) {
    this.#records = records
    this.#devices = devices
    this.#userKey = userKey
  }

  /** Returns the devices that had a session. `alsoKey` is checked even if the index does not list it. */
  async run(isCovered: (entry: Entry) => boolean, alsoKey?: string): Promise<Set<string>> {
    const covered = new Set<string>()
    for (let pass = 1; ; pass++) {
      const entries = await entriesOf(this.#records, this.#userKey, alsoKey)
      if (pass <= SEARCHING_PASSES) for (const { device } of entries.filter(isCovered)) covered.add(device)

      const found = entries.filter((entry) => covered.has(entry.device) && !this.#isDone(entry))
      if (found.length === 0 && pass >= SEARCHING_PASSES) return this.#hadSession(entries)
      await this.#end(found)
    }
  }

  #isDone({ key, record }: Entry): boolean {
    return record.owner?.key !== this.#userKey && this.#overtaken.has(key)
  }

  /** Sessions come first, because a full store may refuse a mark. Once marked, a device stops renewing its record. */
  async #end(found: readonly Entry[]): Promise<void> {
    const userKey = this.#userKey
    const sessions = found.filter(({ record }) => !isDeviceRecord(record))
    await inBatches(sessions, (entry) => this.#endSession(entry))

    await inBatches(found, async ({ device }) => {
      if (this.#marked.has(device)) return
      this.#marked.add(device)
      await this.#devices.markRevoked({ userKey, device })
    })

    const deviceRecords = found.filter(({ record }) => isDeviceRecord(record))
    await inBatches(deviceRecords, (entry) => this.#records.endIfOwned(entry.key, entry, userKey))
  }

  async #endSession(entry: Entry): Promise<void> {
    const last = await this.#records.endIfOwned(entry.key, entry, this.#userKey)
    if (last === UNREADABLE) return
    if (last?.owner?.key !== this.#userKey) this.#overtaken.set(entry.key, entry.device)
    else if (isLive(last, this.#records.environment.nowMs())) this.#ended.add(entry.device)
  }

  /** An overtaken key that has left the index was live at its listing. One that stays is left over from a late save. */
  #hadSession(lastPass: readonly Entry[]): Set<string> {
    for (const { key } of lastPass) this.#overtaken.delete(key)
    return new Set([...this.#ended, ...this.#overtaken.values()])
  }
}
