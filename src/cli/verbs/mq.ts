import { Command } from 'commander'
import { mqListCommands } from './mq-lists.ts'
import { mqMessageCommands } from './mq-messages.ts'

const EXAMPLES = `
Examples:
  fenbu server --management 15672                       a server that can be looked at
  fenbu mq queues                                       its queues: messages, consumers
  fenbu mq queues --management http://me:secret@rabbit:15672   those of a RabbitMQ with its management plugin
  fenbu mq publish orders 'HHKB键盘' --url amqp://rabbit
  fenbu mq get orders --count 10                        print the next messages and put them back
  fenbu mq purge orders`

export function mqCommand(): Command {
  const verb = new Command('mq')
    .description('Look at the message queue of fenbu or RabbitMQ, and at its messages.')
    .addHelpText('after', EXAMPLES)
  for (const inner of [...mqListCommands(), ...mqMessageCommands()]) verb.addCommand(inner)
  return verb
}
