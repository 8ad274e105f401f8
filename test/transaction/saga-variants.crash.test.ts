import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { describe, it } from 'vitest'
import { startServer } from '../../src/server/index.ts'

const OUTCOMES = { before: { call: 'cancel', rowCount: 0 }, after: { call: 'confirm', rowCount: 1 } }

describe.concurrent.each(['an idempotency key', 'a replicated log', 'fenbu/dal'])(
  'a saga with %s',
  (variant) => {
    it.for(['before', 'after'] as const)(
      'is settled by a second process after a kill %s the commit',
      async (when, { expect, onTestFinished }) => {
        const folder = await mkdtemp(`${tmpdir()}/fenbu-saga-`)
        onTestFinished(() => rm(folder, { recursive: true }))
        const server =
          variant === 'a replicated log' ? await startServer({ port: 0, temporary: true }) : undefined
        onTestFinished(() => server?.close())
        const log = server ? `${server.url}/shop` : `sqlite:${folder}/log.db`
        const start = (role: string) => {
          const child = fork('test/transaction/dying-saga.mjs', [
            variant,
            log,
            `sqlite:${folder}/orders.db`,
            role,
          ])
          onTestFinished(() => void child.kill('SIGKILL'))
          return child
        }
        expect(await once(start(when), 'close')).toEqual([null, 'SIGKILL'])
        const second = start('recover')
        const [[outcome]] = await Promise.all([once(second, 'message'), once(second, 'close')])
        expect(outcome).toEqual(OUTCOMES[when])
      },
    )
  },
)
