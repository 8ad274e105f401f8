/** The two clocks of one node. The monotonic one may run too fast, too slowly or not at all, but never goes back. */
export class NodeClock {
  /** The monotonic clock's reading at `#sinceMicros`, in ms. */
  #shownMs: number
  #sinceMicros = 0
  #rate = 1
  #untilMicros = 0
  #wallOffsetMs: number

  constructor(monotonicMs: number, wallMs: number) {
    this.#shownMs = monotonicMs
    this.#wallOffsetMs = wallMs - monotonicMs
  }

  monotonicMs(nowMicros: number): number {
    if (this.#rate !== 1 && nowMicros >= this.#untilMicros) this.#turn(this.#untilMicros, 1)
    return this.#shownMs + ((nowMicros - this.#sinceMicros) / 1000) * this.#rate
  }

  wallMs(nowMicros: number): number {
    return this.monotonicMs(nowMicros) + this.#wallOffsetMs
  }

  /** Runs both clocks at `rate` times real time until `untilMicros`; 0 stops them. */
  drift(nowMicros: number, rate: number, untilMicros: number): void {
    this.monotonicMs(nowMicros)
    this.#turn(nowMicros, rate)
    this.#untilMicros = untilMicros
  }

  jumpWall(byMs: number): void {
    this.#wallOffsetMs += byMs
  }

  #turn(atMicros: number, rate: number): void {
    this.#shownMs += ((atMicros - this.#sinceMicros) / 1000) * this.#rate
    this.#sinceMicros = atMicros
    this.#rate = rate
  }
}
