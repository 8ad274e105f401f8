// Prints the RabbitMQ definitions of a service, which it starts on an embedded broker.
const { NestFactory } = require('@nestjs/core')
const { FENBU_APP, queueToken, topicToken } = require('fenbu/nestjs')

const SENDS_TO = {
  orders: [topicToken('order.paid'), topicToken('price.changed')],
  delivery: [queueToken('bookings')],
}

async function main(release, service) {
  const [root] = Object.values(require(`${release}/${service}/${service}.module.js`))
  const nest = await NestFactory.createApplicationContext(root, { logger: ['error'] })
  const sendsTo = SENDS_TO[service].map((token) => nest.get(token))
  console.log(JSON.stringify(nest.get(FENBU_APP).mq.definitions({ user: service, sendsTo }), null, 2))
  await nest.close()
}

void main(...process.argv.slice(2))
