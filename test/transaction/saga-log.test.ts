import { describe, expect, it, onTestFinished } from 'vitest'
import { SqliteDecisionLog } from '../../src/transaction/log/sqlite/decision-log.ts'
import type { SqliteFile } from '../../src/transaction/resource/sqlite/sqlite-file.ts'
import { openFileBank } from './file-bank.ts'
import { itIsASagaLog } from './saga-log-contract.ts'
import { SimpleSagaLog } from './simple-saga-log.ts'

describe('the log of steps in the simulator', () => {
  itIsASagaLog(async () => {
    const log = new SimpleSagaLog()
    const later = async (ms: number): Promise<void> => {
      log.nowMs += ms
    }
    return { log, later }
  })
})

describe('the log of steps in an SQLite file', () => {
  it('hands decided steps to others sooner where the lease is short', async () => {
    const { left } = await openFileBank()
    const decisions = await SqliteDecisionLog.open(left as SqliteFile, [], 2_000)
    onTestFinished(() => decisions.close())
    await decisions.sagas.add('a/1/1', [{ number: 1, name: 'take', input: '1', hasConfirm: false }])
    await decisions.sagas.decide('a/1/1', 'cancel')
    await left.query('update fenbu_saga set due_ms = due_ms - 7000')
    expect(await decisions.sagas.leaseDue(['take'])).toHaveLength(1)
  })

  itIsASagaLog(async () => {
    const { left } = await openFileBank()
    const decisions = await SqliteDecisionLog.open(left as SqliteFile, [], 10_000)
    onTestFinished(() => decisions.close())
    const later = async (ms: number): Promise<void> => {
      await left.query('update fenbu_saga set due_ms = due_ms - $1, begun_ms = begun_ms - $1', [ms])
    }
    return { log: decisions.sagas, later }
  })
})
