import { isActiveDevice, type Login, renewDevice } from '../core/index.ts'
import { storeKey } from '../records/keys.ts'
import type { Records, Transition } from '../records/records.ts'

/** A mark outlasts the device record and the requests that were in flight when it was written. */
const MARK_MS = 86_400_000

/**
 * The two records that make the revocation of a device certain. A request renews the device record before it takes the user out of a
 * session, so the user's index always lists the device. A revocation writes a revocation mark for each device that it finds. A
 * request stores the same user again only if the device has a record and no mark, and checks that before and after its write.
 */
export class Devices {
  readonly #records: Records
  readonly #namespace: string

  constructor(records: Records, namespace: string) {
    this.#records = records
    this.#namespace = namespace
  }

  /** Creates or extends the record for a session of the device. */
  async renew(login: Login, handles: readonly string[], whenFull: 'force' | 'refuse'): Promise<void> {
    const renew: Transition = (current, nowMs) => renewDevice(current, login, handles, nowMs)
    await this.#records.change(this.#keyOf('device', login), renew, whenFull)
  }

  /** Lets the handle of a session that has no user yet name the device, so that `except` can spare it. */
  async addHandle(login: Login, handle: string): Promise<void> {
    await this.#records.change(
      this.#keyOf('device', login),
      (current, nowMs) =>
        isActiveDevice(current, nowMs) ? renewDevice(current, login, [handle], nowMs) : undefined,
      'force',
    )
  }

  async isActive(login: Login): Promise<boolean> {
    const [device, mark] = await Promise.all([
      this.#records.read(this.#keyOf('device', login)),
      this.#records.read(this.#keyOf('fence', login)),
    ])
    return mark === undefined && isActiveDevice(device?.record, this.#records.environment.nowMs())
  }

  /** The mark has a key that no request writes, so a device cannot delay its revocation by regenerating without pause. */
  markRevoked(login: Login): Promise<void> {
    return this.#records.end(this.#keyOf('fence', login), MARK_MS)
  }

  #keyOf(kind: 'device' | 'fence', { userKey, device }: Login): string {
    return storeKey(this.#namespace, kind, `${userKey}/${device}`)
  }
}
