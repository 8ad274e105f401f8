import { expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/index.ts'
import { openInbox, stepHandler } from '../../src/transaction/index.ts'
import { openClient } from '../sql/clients/clients.mjs'
import { closing } from '../sql/clients/databases.ts'
import { runSql } from './engine-dump.js'
import { dumpsOf, engineWith } from './restored-engine.ts'
import { inboxCalls } from './stored-state.js'

it.each(dumpsOf('inbox'))(
  'an inbox of %s in %s skips the duplicates of its messages, steps and requests, and refuses other work with their ids',
  async (_, engine, { dump }) => {
    const url = await engineWith(engine, dump)
    for (const table of ['fenbu_barrier', 'fenbu_request'])
      await runSql(url, `update ${table} set made_ms = ${Date.now()}`)
    const database = await closing(Promise.resolve(openClient('driver', url)))
    const work = vi.fn(async () => {})
    const { calls, close } = await inboxCalls({ connect, openInbox, stepHandler }, database, work)
    onTestFinished(close)
    async function outcomesOf(argument) {
      const outcomes = {}
      for (const [name, call] of Object.entries(calls))
        outcomes[name] = await call(argument).catch((error) => error.code)
      return outcomes
    }

    expect(await outcomesOf('first')).toEqual({
      message: undefined,
      stepMessage: undefined,
      stepCall: 'TX_STEP_OVER',
      request: new Map([['键盘', 2n]]),
    })
    expect(await outcomesOf('second')).toEqual({
      message: 'TX_KEY_REUSED',
      stepMessage: 'TX_STEP_TWICE',
      stepCall: 'TX_STEP_TWICE',
      request: 'TX_KEY_REUSED',
    })
    expect(work).not.toHaveBeenCalled()
  },
)
