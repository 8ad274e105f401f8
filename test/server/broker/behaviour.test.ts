import { describeBehaviour } from './behaviour.ts'
import { startEmbeddedBroker } from './embedded-broker.ts'

describeBehaviour('fenbu', () => startEmbeddedBroker())
