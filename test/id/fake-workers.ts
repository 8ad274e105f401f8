import type { Worker, Workers } from '../../src/id/worker.ts'
import { lockError } from '../../src/lock/core/index.ts'

/** Gives out worker numbers as an engine does, and can be away. */
export class FakeWorkers implements Workers {
  readonly reserveMs: number
  isAway = false
  readonly held: (Worker & { isLost: boolean })[] = []
  readonly #untilMs = new Map<number, number>()
  #delay: Promise<void> = Promise.resolve()

  constructor(reserveMs = 60_000) {
    this.reserveMs = reserveMs
  }

  /** Whoever asks for a number gets it only once the function that this returns is called. */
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
      if (worker.isLost) throw lockError('LOCK_LOST', 'somebody else has it')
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

  /** Until when a number is somebody's, whoever that is. */
  reservedUntilMs(number: number): number | undefined {
    return this.#untilMs.get(number)
  }

  #ask(): void {
    if (this.isAway) throw lockError('LOCK_UNREACHABLE', 'it is away')
  }
}
