import type { Worker, Workers } from '../../src/id/worker.ts'
import { lockError } from '../../src/lock/core/index.ts'

/** Allocates worker ids as an engine does, and can be unreachable. */
export class FakeWorkers implements Workers {
  readonly reserveMs: number
  isAway = false
  readonly held: (Worker & { isLost: boolean })[] = []
  readonly #untilMs = new Map<number, number>()
  #delay: Promise<void> = Promise.resolve()

  constructor(reserveMs = 60_000) {
    this.reserveMs = reserveMs
  }

  /** Blocks allocations until the returned function is called. */
  delayed(): () => void {
    let goOn = (): void => {}
    this.#delay = new Promise((resolve) => {
      goOn = resolve
    })
    return goOn
  }

  async take(): Promise<Worker> {
    await this.#delay
    this.#ask()
    const number = this.held.length
    const reserve = async (untilMs: number): Promise<void> => {
      this.#ask()
      if (worker.isLost) throw lockError('LOCK_LOST', 'another process has it')
      if (untilMs > worker.reservedUntilMs) this.#untilMs.set(number, untilMs)
    }
    const untilMs = (): number => this.#untilMs.get(number) ?? 0
    const worker = {
      number,
      isLost: false,
      freeFromMs: 0,
      get reservedUntilMs() {
        return untilMs()
      },
      reserve,
      giveBack: async (ms: number) => void this.#untilMs.set(number, ms),
      close: async () => {},
    }
    this.held.push(worker)
    return worker
  }

  /** End of each worker id's reservation, by any holder. */
  reservedUntilMs(number: number): number | undefined {
    return this.#untilMs.get(number)
  }

  #ask(): void {
    if (this.isAway) throw lockError('LOCK_UNREACHABLE', 'it is away')
  }
}
