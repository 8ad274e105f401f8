import { mkdirSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { seededRandom } from './seeded-random.ts'

/** A crash point: after the stock step and before the order is written, or after the commit and before the reply. */
export type CrashPoint = 'before the write' | 'before the reply'

/** Fault injection hook, called at each crash point of an order. */
export interface Chaos {
  reached(crashPoint: CrashPoint, requestId: string): void
}

export const NO_CHAOS: Chaos = { reached: () => undefined }

/**
 * Kills this process with SIGKILL in a seeded share (0 to 1) of the orders, at either crash point with equal
 * probability. A marker in `folder` lets the retry of the same request id succeed.
 */
export function crashAtRandom(seed: number, share: number, folder: string): Chaos {
  return {
    reached(crashPoint, requestId) {
      if (seededRandom(seed, `dies ${requestId}`) >= share || crashPointOf(seed, requestId) !== crashPoint)
        return
      const isFirst = mkdirSync(join(folder, requestId), { recursive: true }) !== undefined
      if (!isFirst) return
      writeSync(2, `injected crash: order ${requestId}, ${crashPoint}\n`)
      process.kill(process.pid, 'SIGKILL')
    },
  }
}

function crashPointOf(seed: number, requestId: string): CrashPoint {
  return seededRandom(seed, `milestone ${requestId}`) < 0.5 ? 'before the reply' : 'before the write'
}
