import 'reflect-metadata'
import { Logger } from '@nestjs/common'
import { FenbuTransport } from 'fenbu/nestjs/microservices'
import { closing, defer, reports, uniqueName, withoutLogger } from '../../cell.js'
import { onEngines } from '../accounts.js'

export const rows = onEngines("the transport with only Nest's logger", ['amqp'], {
  gate: { amqp: ['a revoked login'] },
  isLoggedOnly: true,
  async open(url) {
    withoutLogger()
    const record = (line) => reports.push({ event: /event=(\S+)/.exec(line)?.[1], problem: line })
    Logger.overrideLogger({ log: record, warn: record, error: record })
    defer(() => Logger.overrideLogger(false))

    const transport = closing(new FenbuTransport({ url, queue: uniqueName(), timeoutMs: 5_000 }))
    await new Promise((resolve, reject) => transport.listen((error) => (error ? reject(error) : resolve())))
    const mq = transport.unwrap()
    return { use: () => mq.queue(uniqueName()).consume(() => {}), problem: () => mq.status.problem }
  },
})
