import { expect, it, onTestFinished, vi } from 'vitest'
import { startServer } from '../../src/server/index.ts'
import { CONSENSUS_PROTOCOLS } from '../../src/server/member/consensus-protocols.ts'
import { freePort } from '../free-port.ts'

it('every replica group runs with the election timeout and heartbeat of the options', async () => {
  const createLog = vi.spyOn(CONSENSUS_PROTOCOLS.raft, 'createLog')
  onTestFinished(() => createLog.mockRestore())
  const port = await freePort()
  const timing = { electionTimeoutMs: 2_000, heartbeatMs: 100 }
  const cluster = { members: [`127.0.0.1:${port}`], ...timing }
  const server = await startServer({ temporary: true, port, cluster })
  onTestFinished(() => server.close())
  // The coordination tree, the map, the broker and the data sets.
  await expect.poll(() => createLog.mock.calls.length, { timeout: 60_000 }).toBe(4)
  for (const [{ options }] of createLog.mock.calls) expect(options).toMatchObject(timing)
}, 120_000)
