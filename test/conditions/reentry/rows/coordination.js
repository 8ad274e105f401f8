import { connect as connectApp } from 'fenbu'
import { connect } from 'fenbu/coordination'
import { startServer } from 'fenbu/testing'
import { rows as callbacks } from '../../callbacks/rows/coordination.js'
import { closing, forEach } from '../../cell.js'
import { rows as handles } from '../../closing/rows/coordination.js'
import { fromCallbacks, fromClosing } from '../borrowed.js'
import { notifiedOfClose } from '../owners.js'

const CLIENTS = {
  'a client': (url) => connect(url),
  "an application's client": async (url) =>
    closing(await connectApp({ coordination: url, registry: 'static:' })).coordination,
}

export const rows = {
  ...fromCallbacks(callbacks, { onState: { isCutOff: true } }),
  ...fromClosing(handles),
  ...forEach(Object.entries(CLIENTS), ([name, open]) => ({
    [`onState of ${name}`]: notifiedOfClose(async (listener) => {
      const client = await open(closing(await startServer({ only: ['coordination'] })).url)
      await client.ready()
      client.onState(listener)
      return client
    }),
  })),
}
