import { execFile } from 'node:child_process'
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, resolve } from 'node:path'
import { promisify } from 'node:util'
import { trace } from '@opentelemetry/api'
import pg from 'pg'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { openOutboxDatabase, readOutbox } from '../../src/tools/inspect/transactions/index.ts'
import { kafkaBatchProducer, kafkaTopic, openOutbox } from '../../src/transaction/index.ts'
import { codeBlocks } from '../docs/markdown.ts'
import { freePort } from '../free-port.ts'
import { engineFolder } from '../interop/engine-folder.ts'
import { createTopic, startRealKafka } from '../interop/real-kafka.js'
import { sharedPostgres, sharedRedis } from '../interop/shared-engines.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { run } from '../packaging/empty-project.ts'
import { inRequest, startSdk } from '../transaction/tracing.ts'
import { kafkaClient, readTopic } from './kafka-client.js'

let kafka: Awaited<ReturnType<typeof startRealKafka>>
let admin: { connect(): Promise<void>; disconnect(): Promise<void> }
let instrumentation: { setTracerProvider(provider: unknown): void; disable(): void }

beforeAll(async () => {
  const { KafkaJsInstrumentation } = await thirdPartyPackage('@opentelemetry/instrumentation-kafkajs')
  instrumentation = new KafkaJsInstrumentation()
  kafka = await startRealKafka({ folder: await engineFolder('kafka'), freePort })
  admin = kafkaClient(kafka.brokers).admin()
  await admin.connect()
}, 240_000)

afterAll(async () => {
  instrumentation?.disable()
  await admin?.disconnect()
  await kafka?.stop()
})

it.each([true, false])(
  'events keep their order, id and trace after a lost acknowledgement, and a refused one holds back only its key (batch: %s)',
  async (batch) => {
    const spans = startSdk()
    instrumentation.setTracerProvider(trace.getTracerProvider())

    const name = `changed-${batch}`
    await createTopic(admin, name, {
      numPartitions: 3,
      configEntries: [{ name: 'max.message.bytes', value: '5000' }],
    })
    const faults = ['acknowledgement']
    const client = kafkaClient(kafka.brokers, () => faults.pop())
    expect(() => kafkaTopic(client.producer({ idempotent: true }), name)).toThrow('idempotent')
    expect(() => kafkaTopic(client.producer(), name, { batch: true })).toThrow('kafkaBatchProducer')
    const producer = batch ? kafkaBatchProducer(client) : client.producer()
    await producer.connect()
    onTestFinished(() => producer.disconnect())

    const { url } = await sharedPostgres()
    const pool = new pg.Pool({ connectionString: url })
    onTestFinished(() => pool.end())
    const topic = kafkaTopic(producer, name, { ordered: true })
    const outbox = await openOutbox(pool, { service: 'shop', topics: [topic] })
    onTestFinished(() => outbox.close())

    const traceIds = {}
    const tx = await pool.connect()
    await tx.query('begin')
    for (const event of ['a1', 'b1', 'c1', 'a2', 'b2'.repeat(5_000), 'c2', 'a3', 'b3'])
      traceIds[event] = await inRequest(() => outbox.publish(tx, topic, event, { key: event[0] }))
    await tx.query('commit')
    tx.release()

    // The console reads the outbox in this way.
    const inspected = await openOutboxDatabase({ name: 'shop', dialect: 'postgres', url }, undefined)
    onTestFinished(() => inspected.close())
    const error = expect.stringMatching(/TX_EVENT_UNCONFIRMED.*changed.*larger than the max message size/)
    await expect
      .poll(async () => readOutbox('shop', await inspected.events()))
      .toMatchObject({ waiting: 2, topics: [{ topic: name, error }] })
    expect(outbox.problems).toEqual([error])

    const messages = await readTopic(client, admin, name)
    const unique = [...new Map(messages.map((message) => [message.headers.id, message])).values()]
    const byKey = unique.toSorted((a, b) => a.key.localeCompare(b.key))
    expect(byKey.map(({ value }) => JSON.parse(value))).toEqual(['a1', 'a2', 'a3', 'b1', 'c1', 'c2'])
    expect(messages.length).toBeGreaterThan(unique.length)
    for (const { value, headers } of messages)
      expect(headers.traceparent).toContain(traceIds[JSON.parse(value)])
    expect(
      spans.getFinishedSpans().map((span) => span.name),
      'the instrumentation is active',
    ).toContain(`process ${name}`)
  },
)

it('the programs of the guide for kafkajs, NestJS and BullMQ compile and print the documented output despite faults', async () => {
  const programs = codeBlocks('docs/guide/outbox-kafka.md').flatMap(({ language, code }, at, blocks) =>
    language === 'typescript' && blocks[at + 1]?.language === 'text'
      ? { name: `guide-${at}`, code, output: `${blocks[at + 1].code}\n` }
      : [],
  )
  expect(programs).toHaveLength(3)

  // With its symbolic link preserved, fenbu loads the same copy of Nest as the programs do.
  mkdirSync('test/interop/.fenbu', { recursive: true })
  const cwd = mkdtempSync('test/interop/.fenbu/kafka-')
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  mkdirSync(`${cwd}/node_modules/fenbu`, { recursive: true })
  copyFileSync('package.json', `${cwd}/node_modules/fenbu/package.json`)
  symlinkSync(resolve('dist'), `${cwd}/node_modules/fenbu/dist`)
  // Its own dependencies are not those of the same names that other packages of test/interop have installed.
  for (const name of Object.keys(JSON.parse(readFileSync('package.json', 'utf8')).dependencies)) {
    const link = `${cwd}/node_modules/fenbu/node_modules/${name}`
    mkdirSync(dirname(link), { recursive: true })
    symlinkSync(resolve('node_modules', name), link)
  }

  for (const { name, code } of programs)
    writeFileSync(`${cwd}/${name}.ts`, code.replace(/8_000(?=,\s+logLevel)/, '2_000'))
  const flags =
    '--ignoreConfig --strict --skipLibCheck --preserveSymlinks --types node --target es2023 --module nodenext --experimentalDecorators --emitDecoratorMetadata'
  run(
    resolve('node_modules/.bin/tsc'),
    [...flags.split(' '), ...programs.map(({ name }) => `${name}.ts`)],
    cwd,
  )

  for (const topic of ['order.placed', 'order.paid']) await createTopic(admin, topic)
  const env = {
    KAFKA_BROKER: kafka.brokers[0],
    DATABASE_URL: (await sharedPostgres()).url,
    REDIS_URL: (await sharedRedis()).url,
  }
  const faults = [['connection', 'handler'], ['handler'], []]
  const preload = ['--import', resolve('test/outbox/kafka-guide-faults.mjs')]
  await Promise.all(
    programs.map(async ({ name, output }, at) => {
      const args = ['--preserve-symlinks', ...preload, `${name}.js`]
      const options = { cwd, env: { ...env, ...(at === 0 && { SILENCE: '1' }) }, timeout: 60_000 }
      const { stdout, stderr } = await promisify(execFile)(process.execPath, args, options)
      expect(stdout, name).toBe(output)
      expect(stderr.match(/(?<=^fault: )\w+/gm) ?? []).toEqual(faults[at])
    }),
  )
})
