import { setImmediate } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import { openWorkflows } from '../../../src/workflow/index.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { closing, openShop } from '../../sql/clients/databases.ts'

it.each(['driver', 'drizzle'])(
  '%s on libsql has committed a start that had to wait for the write lock',
  async (name) => {
    const { client, url } = await openShop(name, 'sqlite')
    const fulfil = (await closing(openWorkflows(client, { concurrency: 0 }))).define('fulfil', () => {})

    // Within one process, only connections of the same copy of the library see each other's locks.
    const Libsql = await thirdPartyPackage('libsql')
    const other = new Libsql(url.replace('sqlite:', ''))
    onTestFinished(() => void other.close())

    other.exec('begin immediate')
    const starting = fulfil.start('order')
    expect(await Promise.race([starting, setImmediate('waiting')])).toBe('waiting')
    other.exec('commit')
    await starting

    expect(other.prepare('select id from fenbu_workflow').all()).toEqual([{ id: 'order' }])
  },
)
