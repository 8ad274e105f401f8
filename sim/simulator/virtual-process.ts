import type { Random, Timer, World } from '../../src/platform/base/index.ts'
import type { VirtualDisk } from './virtual-disk.ts'
import type { VirtualTime } from './virtual-time.ts'

/**
 * A simulated process, whose timers and file operations end with it. After a kill, its pending promises never settle.
 */
export class VirtualProcess {
  readonly world: World
  readonly #timers = new Set<Timer>()
  readonly #release: () => void
  #isAlive = true

  constructor(time: VirtualTime, disk: VirtualDisk, random: Random) {
    const { files, release } = disk.mount()
    this.#release = release
    const after = (delayMs: number, action: () => void): Timer => this.#after(time, delayMs, action)
    this.world = { clock: time.clock, timers: { after }, random, files }
  }

  get isAlive(): boolean {
    return this.#isAlive
  }

  /** Like kill -9: cancels its timers and pending operations. Its writes stay in the page cache. */
  kill(): void {
    this.#isAlive = false
    for (const timer of this.#timers) timer.cancel()
    this.#timers.clear()
    this.#release()
  }

  #after(time: VirtualTime, delayMs: number, action: () => void): Timer {
    const timer = time.after(delayMs, () => {
      this.#timers.delete(timer)
      action()
    })
    if (this.#isAlive) this.#timers.add(timer)
    else timer.cancel()
    const cancel = (): void => {
      this.#timers.delete(timer)
      timer.cancel()
    }
    return { cancel }
  }
}
