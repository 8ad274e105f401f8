import { connect } from 'fenbu/mq'
import { closing, uniqueName } from '../../cell.js'
import { onEngines } from '../accounts.js'

export const rows = onEngines('a consumer', ['amqp'], {
  covers: ['mq connect'],
  gate: { amqp: ['a revoked login'] },
  async open(url) {
    const mq = closing(connect(url))
    return { use: () => mq.queue(uniqueName()).consume(() => {}), problem: () => mq.status.problem }
  },
})
