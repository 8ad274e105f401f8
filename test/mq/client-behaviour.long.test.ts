import { startEmbeddedBroker } from '../server/broker/embedded-broker.ts'
import { describeClientBehaviour } from './client-behaviour.ts'

describeClientBehaviour('fenbu', () => startEmbeddedBroker())
