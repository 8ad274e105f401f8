import { connect } from 'fenbu'
import pg from 'pg'
import { openPool } from '../../setups/sql.js'
import { ABORTS, onEach, optionsOf } from '../setups.js'

const undo = (app) => app.close()

const connecting = (targetsOf) => ({
  covers: optionsOf('app ConnectOptions'),
  codes: ['APP_ENGINE_UNREACHABLE'],
  open: ({ url }) => ({ call: (options) => connect(targetsOf(url), options), undo }),
})

export const rows = {
  ...onEach(
    ['fenbu'],
    'connect',
    connecting((url) => url),
  ),
  ...onEach(
    ['postgres', 'mysql', 'redis', 'etcd'],
    'connect',
    connecting((url) => ({ registry: url, lock: url })),
  ),
  ...onEach(['postgres', 'mysql'], 'the separate ids of an application', {
    codes: ['ID_TIMEOUT'],
    answers: [0, 2, 5],
    async open({ url, name, own }) {
      const ids = own(await connect({ ids: url })).idSources.strict(name)
      return { call: (options) => ids.take(options), isLeft: async () => !(await ids.take()) }
    },
  }),
  ...onEach(
    ['amqp'],
    'connect',
    connecting((mq) => ({ mq })),
  ),
  ...onEach(['postgres', 'mysql'], 'connect with a decision log', {
    conditions: ABORTS,
    answers: [0, 3],
    gate: { postgres: ['waiting'] },
    async open({ url, name }) {
      const transactions = {
        log: url,
        databases: { [name]: await openPool(new URL(url).protocol === 'mysql:' ? 'mysql' : 'postgres') },
      }
      return { call: (options) => connect({ registry: 'static:' }, { transactions, ...options }), undo }
    },
  }),
  ...onEach(['postgres'], 'connect to an embedded server and a database', {
    conditions: ['waiting'],
    answers: [0],
    // The call waits for the server to close.
    waitsMs: 20_000,
    gate: { postgres: ['waiting'] },
    open({ url, name, own }) {
      const pool = new pg.Pool({ connectionString: url })
      own({ close: () => pool.end() })
      const transactions = { log: url, databases: { [name]: pool } }
      return { call: (options) => connect('embedded:', { transactions, ...options }), undo }
    },
  }),
  'connect to an embedded server': {
    conditions: ['before', 'waiting'],
    open: ({ name }) => ({
      // The directory is free as soon as the call has failed.
      call: (options) =>
        connect(`embedded:${name}`, options).finally(() => connect(`embedded:${name}`).then(undo)),
      blocked: async () => {},
    }),
  },
}
