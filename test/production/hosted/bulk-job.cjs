// Stores EVENTS events in the outbox of the orders service, and exits. The service's workers must publish them.
const { NestFactory } = require('@nestjs/core')
const { FENBU_OUTBOX, topicToken } = require('fenbu/nestjs')
const { DataSource } = require('typeorm')

const EVENTS_PER_TRANSACTION = 500
const CONNECTIONS = 8

async function main(release) {
  const { OrdersModule } = require(`${release}/orders/orders.module.js`)
  const nest = await NestFactory.createApplicationContext(OrdersModule, { logger: ['error'] })
  const outbox = nest.get(FENBU_OUTBOX)
  const topic = nest.get(topicToken('price.changed'))

  const articles = Array.from({ length: Number(process.env.EVENTS) }, (_, article) => article)
  const storeBatches = async () => {
    while (articles.length > 0) {
      const batch = articles.splice(0, EVENTS_PER_TRANSACTION)
      await nest.get(DataSource).transaction(async (tx) => {
        for (const article of batch) await outbox.publish(tx, topic, { article })
      })
    }
  }
  await Promise.all(Array.from({ length: CONNECTIONS }, storeBatches))
  await nest.close()
}

void main(process.argv[2])
