import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import type { ByteStream } from '../../../src/platform/base/index.ts'
import type { BudgetShare } from '../../../src/platform/host/connection/memory-budget.ts'
import { Receiver } from '../../../src/platform/host/connection/receiver.ts'
import type { ReceiveStatistics } from '../../../src/platform/host/connection/statistics.ts'
import type { Protocol } from '../../../src/platform/host/protocol.ts'

test('consecutive large chunks share one time slice, and the rest is read in later ticks', async () => {
  const [frames, frameBytes] = [32, 2 ** 16]
  const socket = new PassThrough()
  const nothing = (): void => undefined
  let workedMs = 0
  const inbox = new Receiver(
    socket as unknown as ByteStream,
    { monotonicMs: () => workedMs, wallMs: () => 0 },
    { frameLength: () => frameBytes } as unknown as Protocol,
    frameBytes,
    {} as ReceiveStatistics,
    { hold: nothing, release: nothing } as unknown as BudgetShare,
    { choked: false, relieve: nothing },
    (error) => expect.unreachable(String(error)),
  )
  inbox.start({ frame: () => void workedMs++, closed: nothing })
  for (let i = 0; i < frames; i++) socket.write(new Uint8Array(frameBytes))
  const turnsMs: number[] = []
  while (workedMs < frames) {
    const beforeMs = workedMs
    await new Promise(setImmediate)
    turnsMs.push(workedMs - beforeMs)
  }
  expect(Math.max(...turnsMs)).toBe(1)
})
