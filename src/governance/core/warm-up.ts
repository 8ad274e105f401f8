import type { Member } from './member.ts'

/** An instance gets its whole share after this time, ms: caches fill, code is compiled. 0 turns warm-up off. */
export const INSTANCE_WARM_UP_MS = 60_000
/** Initial share of the weight. With less, a newly started service would overload its oldest instance. */
export const WARM_UP_SHARE_MIN = 0.1

/** The current share of its weight for an instance started at `startedMs`. It rises linearly to 1. */
export function warmUpShare(startedMs: number, nowMs: number, warmUpMs: number): number {
  const ageMs = nowMs - startedMs
  if (ageMs >= warmUpMs) return 1
  return Math.max(WARM_UP_SHARE_MIN, ageMs / warmUpMs)
}

/** The weight of a member now. */
export function weightNow(member: Member, nowMs: number, warmUpMs: number): number {
  return member.weight * warmUpShare(member.startedMs, nowMs, warmUpMs)
}
