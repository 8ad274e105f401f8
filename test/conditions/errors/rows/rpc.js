import { inspect } from 'node:util'
import { forEach, reportOf, withoutLogger } from '../../cell.js'
import { PROTOCOLS, post, serve } from '../../setups/rpc.js'

async function call(run, options, ...args) {
  const { dial } = await serve({ run }, options)
  return dial()
    .run(...args)
    .catch(inspect)
}

export const rows = {
  ...forEach(PROTOCOLS, (protocol) => ({
    [`log handler.failed of ${protocol}`]: {
      read: (fail) => call(fail, { protocol }).then(() => reportOf('handler.failed')),
    },
    [`caller of ${protocol}`]: {
      isPrivate: true,
      says: /under id/,
      read: (fail) => call(fail, { protocol }),
    },
  })),
  'caller over HTTP': {
    isPrivate: true,
    says: /under id/,
    async read(run) {
      const { server } = await serve({ run }, { server: { http: { port: 0 } } })
      return (await post(server)).text()
    },
  },
  'warning of a handler': {
    gate: ['six causes', 'a plain object'],
    async read(fail) {
      withoutLogger()
      await call(fail)
      return reportOf('FenbuHandlerFailure')
    },
  },
  'warning of a function argument': {
    read: (fail) => call((back) => back(), {}, fail).then(() => reportOf('FenbuCallbackFailure')),
  },
  'warning of a hook': {
    read: (authenticate) =>
      call(() => 1, { server: { authenticate } }).then(() => reportOf('FenbuAuthenticationFailure')),
  },
}
