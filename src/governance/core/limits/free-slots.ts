/** The future start times that cancelled calls had reserved in a pacing limiter. Later calls take them first. */
export class FreeSlots {
  /** Latest first. */
  readonly #slots: { readonly startMs: number; readonly permits: number }[] = []

  add(startMs: number, permits: number): void {
    const before = this.#slots.findIndex((slot) => slot.startMs < startMs)
    this.#slots.splice(before < 0 ? this.#slots.length : before, 0, { startMs, permits })
  }

  /** Takes the earliest slot if it has enough permits and starts within `leftMs`. Returns the wait for it, in ms. */
  take(nowMs: number, permits: number, leftMs: number): number | undefined {
    const slots = this.#slots
    while (slots.length > 0) {
      const earliest = slots[slots.length - 1]!
      const waitMs = earliest.startMs - nowMs
      if (waitMs >= 0 && (waitMs >= leftMs || earliest.permits < permits)) return undefined
      slots.pop()
      if (waitMs >= 0) return waitMs
    }
    return undefined
  }
}
