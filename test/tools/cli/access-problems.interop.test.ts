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
])('the first line says that %s %s, in doctor and in %s', async (_name, cause, command, shared) => {
  const target = CAUSES[cause]((await shared()).url)
  for (const verb of ['doctor', command]) {
    // If a command waited for its timeout, the test would time out.
    const timeout = /^(outbox|workflow) /.test(verb) ? [] : ['--timeout-ms', '600000']
    const { exitCode, stdout, stderr } = await fenbu(...verb.split(' '), '--url', ...target, ...timeout)
    expect({ exitCode, first: (stdout + stderr).split('\n')[0] }).toEqual({
      exitCode: EXIT.FAILED,
      first: expect.stringContaining(cause),
    })
  }
})
