// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { describe } from 'vitest'
import { sharedMariaDb, sharedPostgres } from '../interop/shared-engines.ts'
import { closing } from '../sql/clients/databases.ts'
import { openDatabase } from './faults/databases.ts'
import { itOrdersRuns } from './priorities.ts'
import { open } from './setup.ts'

describe.each([
  ['postgres', sharedPostgres],
  ['mysql', sharedMariaDb],
])('on %s', (_, engine) =>
  itOrdersRuns(async () => {
    const { client } = await closing(openDatabase((await engine()).url, 5))
    return (options) => open(client, options)
  }, 2 * 256),
)
