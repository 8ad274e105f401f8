import { stat } from 'node:fs/promises'
import { log } from '../../../platform/telemetry/index.ts'
import type { UserDefinition } from '../../../server/broker/index.ts'
import type { ServerOptions } from '../../../server/index.ts'
import { cliError } from '../errors.ts'
import { readJsonFile } from '../input/json-file.ts'
import { readUsersFile } from './users-file.ts'

/** Adds the users of `--amqp-users`, and the virtual hosts that they name, to a server's options. */
export async function withBrokerUsers(options: ServerOptions, file: string): Promise<ServerOptions> {
  // The server validates the definitions.
  const users = (await readJsonFile('--amqp-users', file)) as UserDefinition[]
  const named = Array.isArray(users) ? users.flatMap((user) => Object.keys(user?.permissions ?? {})) : []
  return { ...options, mq: { ...options.mq, users, virtualHosts: [...new Set(['/', ...named])] } }
}

/** Adds the users and the secret of `--users` to a server's options. The flags for one protocol add to them, or override the secret. */
export async function withUsers(options: ServerOptions, file: string): Promise<ServerOptions> {
  const { secret, users } = await readUsersFile(file)
  const { coordination, mq, cluster } = options
  if (users.length === 0)
    throw cliError('CLI_ARGUMENT_INVALID', `--users ${file} has no user; add one with fenbu user add`)
  const others = mq?.users ?? []
  if (!Array.isArray(others))
    throw cliError('CLI_ARGUMENT_INVALID', 'the file of --amqp-users must hold a list of users')
  const otherNames = [
    ...others.map((user) => user?.name),
    ...(coordination?.requireAuth ?? []).map((user) => user.split(':')[0]),
  ]
  const twice = users.find(({ name }) => otherNames.includes(name))
  if (twice)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `user ${JSON.stringify(twice.name)} is in --users ${file}, and in --amqp-users or --require-auth; remove it from the latter`,
    )
  if (process.platform !== 'win32' && ((await stat(file)).mode & 0o006) !== 0)
    log('warning', {
      problem: `every local user has access to the secret in ${file}; make the server's account its owner, and run chmod 600 on it`,
    })
  const hosts = users.flatMap(({ permissions }) => Object.keys(permissions))
  return {
    ...options,
    coordination: {
      ...coordination,
      requireAuth: [
        ...(coordination?.requireAuth ?? []),
        ...users.map(({ name, passwordHash }) => `${name}:${passwordHash}`),
      ],
      superUsers: users.filter(({ admin }) => admin).map(({ name }) => name),
    },
    mq: {
      ...mq,
      users: [
        ...others,
        ...users.map(({ admin, ...user }) => ({ ...user, tags: [admin ? 'administrator' : 'management'] })),
      ],
      virtualHosts: [...new Set(['/', ...(mq?.virtualHosts ?? []), ...hosts])],
    },
    ...(cluster === undefined
      ? { adminSecret: options.adminSecret ?? secret }
      : cluster.certificateName === undefined && { cluster: { secret, ...cluster } }),
  }
}
