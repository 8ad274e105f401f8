import { currentCall } from 'fenbu/rpc'
import { forEach } from '../../cell.js'
import { PROTOCOLS, post, serve } from '../../setups/rpc.js'
import { CALL, IN_GATE } from '../members.js'

async function call(options, run = () => 1) {
  const { dial } = await serve({ run }, options)
  await dial()
    .with(options.provide ? { idempotencyKey: 'one' } : {})
    .run()
}

const interceptorsOf = (take) => ({ interceptors: [(context, next) => take(context) && next()] })

export const rows = {
  ...forEach(PROTOCOLS, (protocol) => ({
    [`currentCall of ${protocol}`]: {
      members: CALL,
      gate: protocol === 'RPC' ? IN_GATE : [],
      run: (take) => call({ protocol }, () => take(currentCall()).remainingMs()),
    },
  })),
  'currentCall over HTTP': {
    members: CALL,
    async run(take) {
      const options = { server: { http: { port: 0 }, authenticate: () => 'ann' } }
      const { server } = await serve({ run: () => void take(currentCall()) }, options)
      // The JSON would be too long with this token.
      await post(server, [], { authorization: `Bearer ${'t'.repeat(1_000)}` })
    },
  },
  'provider interceptor': {
    covers: ['rpc Interceptor(call)'],
    members: `${CALL} args`,
    run: (take) => call({ server: interceptorsOf(take) }),
  },
  'client interceptor': {
    members: 'service group method args metadata signal',
    run: (take) => call({ client: interceptorsOf(take) }),
  },
  authorize: {
    covers: ['rpc Authorize(call)'],
    members: CALL,
    run: (take) => call({ server: { authorize: (head) => Boolean(take(head)) } }),
  },
  'deduplicate.scope': {
    covers: ['rpc DeduplicateOptions.scope(call)'],
    members: `${CALL} args`,
    run: (take) => call({ provide: { deduplicate: { scope: (context) => take(context).service } } }),
  },
}
