import { expect, it, vi } from 'vitest'
import { openInbox } from '../../src/transaction/index.ts'
import { closing, openShop } from '../platform/orm/databases.ts'
import { inCents, openDeliveries, withDefault } from '../transaction/changed-schemas.ts'
import { buildRelease, importFrom, LATEST_RELEASE } from './released-build.js'

const released = await importFrom(await buildRelease(LATEST_RELEASE), 'fenbu/transaction')

it.each(['postgres', 'mysql', 'sqlite'])(
  'consumers of the previous release and of this version share an inbox on %s',
  async (dialect) => {
    const { client, another } = await openShop('driver', dialect)
    const deliver = await openDeliveries()
    const work = vi.fn(async () => {})
    const current = (await closing(openInbox(client))).idempotent('billing', work)
    const old = (await closing(released.openInbox((await another()).client))).idempotent('billing', work)

    const cases = [
      [
        [old, inCents],
        [current, inCents],
        [old, inCents],
      ],
      [
        [current, inCents],
        [old, inCents],
      ],
      [
        [old, (order) => order],
        [current, withDefault],
        [old, (order) => order],
      ],
    ]
    for (const [id, consumers] of cases.entries())
      for (const [handle, transform] of consumers) {
        expect(await deliver(handle, transform, `m${id}`, { total: 1 })).toBe('done')
        expect(await deliver(handle, transform, `m${id}`, { total: 2 })).toBe('TX_KEY_REUSED')
      }
    expect(work).toHaveBeenCalledTimes(cases.length)
  },
)
