import { Command } from 'commander'
import { mqListCommands } from './mq-lists.ts'
import { mqMessageCommands } from './mq-messages.ts'
import { mqTransferCommands } from './mq-move.ts'
import { mqWatchCommand } from './mq-watch.ts'

const EXAMPLES = `
Examples:
  fenbu mq queues                                               list the queues of the local server
  fenbu mq queues --url fenbu://localhost:7431                  list those of another one
  fenbu mq queues --url http://me:secret@rabbit:15672           list those of a RabbitMQ
  fenbu mq publish orders '{"item":"HHKB键盘"}' --url amqp://rabbit
  fenbu mq get orders --count 10                                print the next messages and put them back
  fenbu mq purge orders
  fenbu mq watch orders orders.dead                             depth, rates and time to empty
  fenbu mq replay orders --reason expired --rate 500            return dead letters to their queue
  fenbu mq move orders orders --to-url amqp://other --create quorum`

export function mqCommand(): Command {
  const verb = new Command('mq')
    .description('Inspect queues, and read, replay and move messages, on a fenbu server or RabbitMQ.')
    .addHelpText('after', EXAMPLES)
  for (const inner of [
    ...mqListCommands(),
    ...mqMessageCommands(),
    mqWatchCommand(),
    ...mqTransferCommands(),
  ])
    verb.addCommand(inner)
  return verb
}
