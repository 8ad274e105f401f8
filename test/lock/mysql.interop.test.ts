import { describe } from 'vitest'
import { sharedMariaDb } from '../interop/shared-engines.ts'
import { describeMysqlLocks, describeMysqlSettings } from './mysql-cases.ts'
import { privateServer } from './mysql-servers.ts'

describeMysqlLocks('MariaDB', sharedMariaDb)

describe('with global settings', () => {
  describeMysqlSettings('MariaDB', privateServer('debian'))
})
