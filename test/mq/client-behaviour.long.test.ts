import { describeClientBehaviour } from './client-behaviour.ts'
import { startEmbeddedBroker } from './embedded-broker.ts'

describeClientBehaviour('fenbu', () => startEmbeddedBroker())
