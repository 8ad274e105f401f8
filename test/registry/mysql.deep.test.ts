import { describe } from 'vitest'
import { sharedMariaDb } from '../interop/shared-engines.ts'
import { behindProxySql, MYSQL_VERSIONS, privateServer } from '../lock/mysql-servers.ts'
import { describeRegistry } from './contract.ts'
import { withMysqlRecords } from './leased-engines.ts'
import { describeMysqlRegistry } from './mysql-cases.ts'

const withRecords = (start) => async () => withMysqlRecords(await start())

describe('with a server that can be killed', () => {
  describeRegistry('MariaDB', withRecords(privateServer('debian')), { hasSessions: false })
})

describe.each(MYSQL_VERSIONS)('with a server of version %s', (version) => {
  const newDatabase = privateServer('conda', [], version)
  describeRegistry(`MySQL ${version}`, withRecords(newDatabase), { hasSessions: false })
  describeMysqlRegistry(`MySQL ${version}`, newDatabase)
})

describe('with a proxy that splits reads', () => {
  const start = behindProxySql(withRecords(sharedMariaDb))
  describeRegistry('MariaDB behind ProxySQL', start, { hasSessions: false, withSlowTests: false })
})
