import { Console } from 'node:console'
import { PassThrough } from 'node:stream'
import { expect, it, onTestFinished } from 'vitest'
import { useLogger } from '../../src/index.ts'
import { log } from '../../src/platform/telemetry/index.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'

const pino = await thirdPartyPackage('pino')
const winston = await thirdPartyPackage('winston')
const MESSAGE = 'a message was moved to its dead-letter queue'
const FIELDS = { event: 'message.dead', queue: '100%s\n', error: { name: 'Error', message: 'no route' } }

function outputOf(makeLogger) {
  const stream = new PassThrough({ encoding: 'utf8' })
  onTestFinished(useLogger(makeLogger(stream)))
  log('message.dead', { queue: FIELDS.queue, error: new Error('no route') })
  return new Promise((resolve) => stream.once('data', resolve))
}

it('pino gets the fields and the message', async () => {
  const line = await outputOf((stream) => pino(stream).child({ service: 'shop' }))
  expect(JSON.parse(line)).toMatchObject({ level: 50, service: 'shop', msg: MESSAGE, ...FIELDS })
})

it('winston gets the fields and the message', async () => {
  const { format, transports } = winston
  const line = await outputOf((stream) =>
    winston.createLogger({
      format: format.combine(format.errors({ stack: true }), format.splat(), format.json()),
      transports: [new transports.Stream({ stream })],
    }),
  )
  expect(JSON.parse(line)).toMatchObject({ level: 'error', message: MESSAGE, ...FIELDS })
})

it('console gets the fields and the message', async () => {
  const text = await outputOf((stream) => new Console(stream))
  expect(text).toContain(MESSAGE)
  expect(text).toContain(String.raw`queue: '100%s\n'`)
})
