import { randomBytes } from 'node:crypto'
import { backoffMs, sleep } from '../platform/base/index.ts'
import { nodeTimers } from '../platform/host/index.ts'

const CONFLICT_BACKOFF_MS_MAX = 32
const DEVICE_ID_BYTES = 12

/** The time and the randomness on which the races of sessions depend. A test supplies virtual ones. */
export interface Environment {
  /** The time of day, in ms since 1970. */
  nowMs(): number
  monotonicMs(): number
  /** Waits before another attempt at a write that has lost to others. */
  backOff(attempt: number): Promise<void>
  newDeviceId(): string
}

export const nodeEnvironment: Environment = {
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  backOff: (attempt) => sleep(nodeTimers, backoffMs(1, CONFLICT_BACKOFF_MS_MAX, attempt, Math.random())),
  newDeviceId: () => randomBytes(DEVICE_ID_BYTES).toString('base64url'),
}
