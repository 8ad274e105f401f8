import { connect } from 'fenbu/mq'
import { startServer } from 'fenbu/server'
import { SLOTS, work } from '../work.js'

/** Runs the broker and the consumer. */
export async function serve({ directory }) {
  const server = await startServer({ data: directory, port: 0, only: ['mq'] })
  const address = `amqp://127.0.0.1:${server.port}`
  // A request that expires on its way to the consumer becomes a dead letter, which would cause a warning.
  await (await connect(address)).queue('job').consume(work, { concurrency: SLOTS, onDead() {} })
  return address
}

export async function dial({ address, options }) {
  const queue = (await connect(address)).queue('job')
  return (id) => queue.request(id, options)
}
