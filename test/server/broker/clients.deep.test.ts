import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { type EmbeddedBroker, startEmbeddedBroker } from './embedded-broker.ts'

const DEBIAN_JAVA = '/usr/share/java'

/** Programs in other languages, each with the client of RabbitMQ that Debian has for it. */
const PROGRAMS: readonly {
  readonly client: string
  readonly packages: string
  readonly command: readonly [string, ...string[]]
  readonly env?: NodeJS.ProcessEnv
}[] = [
  {
    client: 'pika for Python',
    packages: 'python3-pika',
    // Not another one on the PATH, which does not see Debian's packages.
    command: ['/usr/bin/python3', 'pika/program.py'],
  },
  { client: 'bunny for Ruby', packages: 'ruby-bunny', command: ['/usr/bin/ruby', 'bunny/program.rb'] },
  {
    client: 'the Java client',
    packages: 'librabbitmq-client-java openjdk-17-jdk-headless',
    command: [
      'java',
      ...['-cp', `${DEBIAN_JAVA}/amqp-client.jar:${DEBIAN_JAVA}/slf4j-api.jar`],
      'java/Program.java',
    ],
  },
  {
    client: 'the Go client',
    packages: 'golang-github-rabbitmq-amqp091-go-dev golang-go',
    command: ['go', 'run', 'go/amqp.go'],
    env: { GO111MODULE: 'off', GOPATH: '/usr/share/gocode' },
  },
]

/** The subset of amqplib's API that is used here. */
interface Amqplib {
  connect(url: string): Promise<AmqplibConnection>
}
interface AmqplibConnection {
  createConfirmChannel(): Promise<AmqplibChannel>
  close(): Promise<void>
}
interface AmqplibMessage {
  readonly content: Buffer
}
interface AmqplibChannel {
  assertQueue(name: string, options?: object): Promise<{ readonly queue: string }>
  sendToQueue(name: string, content: Buffer, options?: object): boolean
  waitForConfirms(): Promise<void>
  consume(name: string, take: (message: AmqplibMessage | null) => void): Promise<unknown>
  ack(message: AmqplibMessage): void
}

/** The subset of @cloudamqp/amqp-client. */
interface CloudAmqpClient {
  readonly AMQPClient: new (url: string) => { connect(): Promise<CloudAmqpConnection> }
}
interface CloudAmqpConnection {
  channel(): Promise<CloudAmqpChannel>
  close(): Promise<void>
}
interface CloudAmqpChannel {
  confirmSelect(): Promise<void>
  queueDeclare(name: string): Promise<unknown>
  basicPublish(exchange: string, routingKey: string, body: string, properties: object): Promise<unknown>
  basicConsume(
    queue: string,
    options: { readonly noAck: boolean },
    take: (message: { bodyString(): string | null; ack(): Promise<void> }) => void,
  ): Promise<unknown>
}

/** The subset of rabbitmq-client. */
interface RabbitMqClient {
  readonly Connection: new (
    url: string,
  ) => {
    createPublisher(options: object): {
      send(to: object, body: unknown): Promise<void>
      close(): Promise<void>
    }
    createConsumer(
      options: object,
      take: (message: { readonly body: unknown }) => Promise<void>,
    ): {
      close(): Promise<void>
    }
    close(): Promise<void>
  }
}

describe('third-party RabbitMQ clients', () => {
  let broker: EmbeddedBroker
  let url: string

  beforeAll(async () => {
    broker = await startEmbeddedBroker()
    url = `amqp://guest:guest@127.0.0.1:${broker.port}`
  })
  afterAll(() => broker.stop())

  it('amqplib sends and gets messages of a durable queue', async () => {
    const amqplib = (await thirdPartyPackage('amqplib')) as Amqplib
    const connection = await amqplib.connect(url)
    const channel = await connection.createConfirmChannel()
    const { queue } = await channel.assertQueue('orders')
    for (const body of ['one', 'two', 'three'])
      channel.sendToQueue(queue, Buffer.from(body), { persistent: true })
    await channel.waitForConfirms()
    const bodies: string[] = []
    await new Promise<void>((resolve) => {
      void channel.consume(queue, (message) => {
        bodies.push(message!.content.toString())
        channel.ack(message!)
        if (bodies.length === 3) resolve()
      })
    })
    expect(bodies).toEqual(['one', 'two', 'three'])
    await connection.close()
  })

  it('rabbitmq-client publishes to an exchange and consumes from what is bound to it', async () => {
    const { Connection } = (await thirdPartyPackage('rabbitmq-client')) as RabbitMqClient
    const connection = new Connection(url)
    const exchange = { exchange: 'events', type: 'topic' }
    const seen: unknown[] = []
    const consumer = connection.createConsumer(
      {
        queue: 'mailer',
        queueOptions: { durable: true },
        exchanges: [exchange],
        queueBindings: [{ exchange: 'events', routingKey: 'order.*' }],
      },
      async ({ body }) => void seen.push(body),
    )
    const publisher = connection.createPublisher({ confirm: true, exchanges: [exchange] })
    await expect
      .poll(async () => {
        await publisher.send({ exchange: 'events', routingKey: 'order.created' }, { id: 7 })
        return seen[0]
      })
      .toEqual({ id: 7 })
    await publisher.close()
    await consumer.close()
    await connection.close()
  })

  it('@cloudamqp/amqp-client publishes with confirms and consumes', async () => {
    const { AMQPClient } = (await thirdPartyPackage('@cloudamqp/amqp-client')) as CloudAmqpClient
    const connection = await new AMQPClient(url).connect()
    const channel = await connection.channel()
    await channel.confirmSelect()
    await channel.queueDeclare('letters')
    for (const body of ['one', 'two']) await channel.basicPublish('', 'letters', body, { deliveryMode: 2 })
    const bodies: unknown[] = []
    await channel.basicConsume('letters', { noAck: false }, (message) => {
      bodies.push(message.bodyString())
      void message.ack()
    })
    await expect.poll(() => bodies).toEqual(['one', 'two'])
    await connection.close()
  })

  it.each(PROGRAMS)(
    '$client confirms, consumes, rejects and finds its dead letters',
    async ({ command: [program, ...args], env, packages }) => {
      const run = promisify(execFile)(program, [...args, String(broker.port)], {
        cwd: join(import.meta.dirname, '../../interop'),
        env: { ...process.env, ...env },
      })
      const { stdout } = await run.catch((error: Error) => {
        throw new Error(`${error.message}\nIt needs: apt-get install ${packages}`)
      })
      expect(stdout).toBe('done\n')
    },
    120_000,
  )
})
