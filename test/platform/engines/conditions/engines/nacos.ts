import { once } from 'node:events'
import { connect } from 'node:net'
import { pipeline } from 'node:stream'
import { createServer } from 'node:tls'
import { givenNacos, isRnacos } from '../../../../interop/given-nacos.ts'
import { freeNacosPort, portOf, withPort } from '../../../../nacos/ports.ts'
import { startNacosStandIn } from '../../../../nacos/stand-in.ts'
import { CLIENT_TLS, pem } from '../../certificates.ts'
import { commonConditions, type EngineTable } from '../suite.ts'

/** The workload deregisters one of several addresses, which r-nacos ignores. */
const start = async (own) => own(await (isRnacos ? startNacosStandIn() : givenNacos()))
const common = commonConditions(start)

export const NACOS: EngineTable = {
  name: 'Nacos',
  modules: ['registry', 'rules'],
  conditions: {
    ...common,
    // Its limit on metadata excludes the large records of this condition.
    'slow link': { ...common['slow link'], without: ['registry'] },
    'full store': 'Instances are kept in memory.',
    'read-only store': 'It has no such mode.',
    'lagging standby': 'Every member of a cluster takes writes.',
    'planned failover': 'It has no leader for instances. `test/nacos` tests the loss of a member.',
    compaction: 'Its clients do not read a history.',
    'documented rights': 'Not tested here. `test/nacos` has an account that may only read.',
    'private authority': {
      async start(own) {
        const { url } = await start(own)
        const port = await freeNacosPort()
        for (const offset of [0, 1_000]) {
          const proxy = createServer({ cert: pem('server.crt'), key: pem('server.key') }, (socket) =>
            pipeline(socket, connect(portOf(url) + offset, '127.0.0.1'), socket, () => {}),
          )
          await once(proxy.listen(port + offset, '127.0.0.1'), 'listening')
          own({ stop: () => void proxy.close() })
        }
        return { url: withPort(url, port), adminUrl: url, tls: CLIENT_TLS }
      },
    },
  },
}
