import { sharedMariaDb } from '../interop/shared-engines.ts'
import { describeMysqlRegistry } from './mysql-cases.ts'

describeMysqlRegistry('MariaDB', sharedMariaDb)
