import { connect } from 'fenbu'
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
    ['postgres', 'redis', 'etcd'],
    'connect',
    connecting((url) => ({ registry: url, lock: url })),
  ),
  ...onEach(
    ['amqp'],
    'connect',
    connecting((mq) => ({ mq })),
  ),
  ...onEach(['postgres'], 'connect with a decision log', {
    conditions: ABORTS,
    answers: [0, 3],
    gate: { postgres: ['waiting'] },
    async open({ url, name }) {
      const transactions = { log: url, databases: { [name]: await openPool('postgres') } }
      return { call: (options) => connect({ registry: 'static:' }, { transactions, ...options }), undo }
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
