import { type Files, isFenbuError } from '../../platform/base/index.ts'
import type { Entry } from '../../protocols/consensus/index.ts'
import type { openCoordinationGroup } from '../coordination/index.ts'
import { serverError } from '../errors.ts'
import { replaceFile } from '../storage/shared.ts'

type Machine = Awaited<ReturnType<typeof openCoordinationGroup>>['machine']

const FILE = 'id-counters.json'
const FORMAT = 1
/** The znode of a `segment` or `strict` generator, also below a chroot. Its data is the last issued number. */
const COUNTER = /\/fenbu\/records\/counter%3A(?:segment|strict)%2F[^/]+$/

/**
 * Advances the counters of id generators past the ids that the lost servers issued after the backup. The ledger keeps
 * each counter's last starting value, so that a second restore of one backup does not repeat the ids of the first.
 */
export class IdCounters {
  readonly #ledger: Files
  readonly #gap: number
  readonly #earlier: Readonly<Record<string, number>>
  readonly #advanced = new Map<string, number>()

  private constructor(ledger: Files, gap: number, earlier: Readonly<Record<string, number>>) {
    this.#ledger = ledger
    this.#gap = gap
    this.#earlier = earlier
  }

  /** Fails with `SERVER_LEDGER_DIFFERS` or `FILE_…`. */
  static async read(ledger: Files, gap: number): Promise<IdCounters> {
    try {
      const file = await ledger.open(FILE, 'read')
      const bytes = await file.read(0, await file.size()).finally(() => file.close())
      const { format, counters } = JSON.parse(new TextDecoder().decode(bytes))
      if (format !== FORMAT || !Object.values(counters).every(Number.isSafeInteger))
        throw new TypeError('unknown format')
      return new IdCounters(ledger, gap, counters)
    } catch (cause) {
      if (isFenbuError(cause, 'FILE_NOT_FOUND')) return new IdCounters(ledger, gap, {})
      if (isFenbuError(cause)) throw cause
      const problem = `${ledger.fullPath(FILE)} is damaged or of a newer format`
      throw serverError(
        'SERVER_LEDGER_DIFFERS',
        `${problem}; remove it, and restore with a larger --id-gap`,
        { cause },
      )
    }
  }

  get advanced(): number {
    return this.#advanced.size
  }

  advance(machine: Machine, { wallMs, leaseMs }: Entry): void {
    if (this.#gap === 0) return
    const rewrite = (path: string, data: Uint8Array): Uint8Array => {
      const value = Math.max(Number(new TextDecoder().decode(data)), this.#earlier[path] ?? 0) + this.#gap
      if (!Number.isSafeInteger(value))
        throw serverError(
          'SERVER_FEATURE_UNAVAILABLE',
          `the id counter ${path} cannot advance by ${this.#gap}: the result is not a safe integer; lower --id-gap`,
        )
      this.#advanced.set(path, value)
      return new TextEncoder().encode(String(value))
    }
    machine.tree.rewriteRestored(COUNTER, rewrite, { zxid: machine.zxid, wallMs, leaseMs })
  }

  /** Writes the new values to the ledger, atomically and durably. */
  async record(): Promise<void> {
    if (this.#advanced.size === 0) return
    const counters = { ...this.#earlier, ...Object.fromEntries(this.#advanced) }
    await replaceFile(this.#ledger, FILE, `${JSON.stringify({ format: FORMAT, counters })}\n`)
  }
}
