import { expect, it } from 'vitest'
import {
  sharedConsul,
  sharedEtcd,
  sharedMariaDb,
  sharedPostgres,
  sharedRabbitMq,
  sharedRedis,
  sharedZooKeeper,
} from '../../interop/shared-engines.ts'
import { EXIT, fenbu } from './command-line.ts'

const TLS = ['--tls-ca', 'test/platform/host/certificates/ca.crt']

/** Each cause, with the arguments that produce it on an engine without TLS. */
const CAUSES = {
  'rejects the user or the password': (url) => [url.replace(/\/\/(?:[^@/]*@)?/, '//nobody:wrong@')],
  'does not speak TLS': (url) =>
    url.startsWith('postgres') ? [`${url}?sslmode=verify-full`] : [url.replace('amqp:', 'amqps:'), ...TLS],
}

it.each([
  ['Redis', 'rejects the user or the password', 'services', sharedRedis],
  ['RabbitMQ', 'rejects the user or the password', 'mq get orders', sharedRabbitMq],
  ['PostgreSQL', 'rejects the user or the password', 'outbox list', sharedPostgres],
  ['MariaDB', 'rejects the user or the password', 'outbox list', sharedMariaDb],
  ['MariaDB', 'rejects the user or the password', 'workflow list', sharedMariaDb],
  ['ZooKeeper', 'does not speak TLS', 'zk ls', sharedZooKeeper],
  ['RabbitMQ', 'does not speak TLS', 'mq get orders', sharedRabbitMq],
  ['etcd', 'does not speak TLS', 'services', sharedEtcd],
  ['Consul', 'does not speak TLS', 'services', sharedConsul],
  ['PostgreSQL', 'does not speak TLS', 'outbox list', sharedPostgres],
  ['PostgreSQL', 'does not speak TLS', 'workflow list', sharedPostgres],
])('the first line says that %s %s, in doctor and in %s', async (name, cause, command, shared) => {
  const target = CAUSES[cause]((await shared()).url)
  for (const verb of ['doctor', command]) {
    // A refused password ends a command at once. After a failure of TLS, it keeps trying until its timeout.
    const timeoutsMs = cause.includes('TLS') ? [200, 2_000, 20_000] : [600_000]
    // An engine that only hangs up takes the probe of doctor, to which the other commands refer.
    const isHinted = verb !== 'doctor' && /^(?:ZooKeeper|etcd)$/.test(name) && cause.includes('TLS')
    const expected = isHinted ? 'only one side uses TLS' : cause
    let ended = { exitCode: EXIT.OK, text: '' }
    for (const timeoutMs of timeoutsMs) {
      const timeout = /^(outbox|workflow) /.test(verb) ? [] : ['--timeout-ms', `${timeoutMs}`]
      const { exitCode, stdout, stderr } = await fenbu(...verb.split(' '), '--url', ...target, ...timeout)
      ended = { exitCode, text: isHinted ? stderr : (stdout + stderr).split('\n')[0] }
      if (ended.text.includes(expected)) break
    }
    expect(ended).toEqual({ exitCode: EXIT.FAILED, text: expect.stringContaining(expected) })
  }
})
