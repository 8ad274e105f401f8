import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { defaultBuild } from '../../interop/conda.ts'
import { realRabbitMqInstalled, startRealRabbitMq } from '../../interop/real-rabbitmq.ts'
import { sharedRabbitMq } from '../../interop/shared-engines.ts'
import { ATTACKS } from './attacks.ts'
import { describeRefusals } from './behaviour/refusals.ts'
import { Scene } from './behaviour/scene.ts'
import { describeBehaviour } from './behaviour.ts'
import { Client } from './client.ts'

if (realRabbitMqInstalled) {
  const scene = new Scene(defaultBuild === 'debian')
  describeRefusals('RabbitMQ', scene)
  describeBehaviour(
    'RabbitMQ',
    async () => {
      const broker = await startRealRabbitMq()
      return { ...broker, kill: () => broker.syncDefinitions().then(broker.kill) }
    },
    scene,
  )

  describe('RabbitMQ: a client that breaks the rules', () => {
    let broker: { port: number; stop(): Promise<void> }
    beforeAll(async () => {
      broker = await sharedRabbitMq()
    })
    afterAll(() => broker.stop())

    it.each(Object.entries(ATTACKS).filter(([, { isOurs }]) => !isOurs))(
      'by %s loses its connection, with the same reply code as on fenbu',
      async (_what, { code: replyCode, run }) => {
        const client = await Client.open(broker.port)
        const closed = client.control.next('connection.close')
        run(client, await client.channel())
        await expect(closed).rejects.toMatchObject({ replyCode })
        await client.close()
      },
    )
  })
} else
  describe('the message queue on RabbitMQ', () => {
    it('needs the Debian package rabbitmq-server (apt-get install --no-install-recommends rabbitmq-server)', () => {
      throw new Error('RabbitMQ is not installed')
    })
  })
