import type { CoordinationClientOptions } from '../../coordination/internal.ts'
import type { MqClientOptions } from '../../mq/index.ts'
import type { BrokerEngine } from './broker.ts'
import { engineError } from './errors.ts'
import { schemeOf } from './schemes.ts'
import type { ZooKeeperEngine } from './zookeeper/zookeeper.ts'

/**
 * Creates the coordination engine of a URL and loads its client, without contacting it. Fails with
 * `ENGINE_URL_INVALID`, `ENGINE_SCHEME_UNKNOWN`, `ENGINE_NOT_AVAILABLE` or `ENGINE_WRONG_ROLE`.
 */
export async function openCoordinationEngine(
  url: string,
  options: CoordinationClientOptions = {},
): Promise<ZooKeeperEngine> {
  switch (schemeOf(url, 'coordination')) {
    case 'zookeeper':
    case 'fenbu': {
      const { openZooKeeper } = await import('./zookeeper/zookeeper.ts')
      return openZooKeeper(url, options)
    }
    case 'embedded':
      throw notRunning(url)
  }
}

/** Like `openCoordinationEngine`, for message brokers. */
export async function openMqEngine(url: string, options: MqClientOptions = {}): Promise<BrokerEngine> {
  switch (schemeOf(url, 'mq')) {
    case 'amqp':
    case 'amqps':
    case 'fenbu': {
      const { openBroker } = await import('./broker.ts')
      return openBroker(url, options)
    }
    case 'embedded':
      throw notRunning(url)
  }
}

function notRunning(url: string): Error {
  return engineError(
    'ENGINE_WRONG_ROLE',
    `${url} is not a running server; use connect() of fenbu to start an embedded one`,
  )
}
