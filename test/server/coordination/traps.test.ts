import { startEmbedded } from '../../coordination/embedded-engine.ts'
import { describeTraps } from './traps.ts'

describeTraps('fenbu', () => startEmbedded({ server: { fourLetterWords: ['*'] } }))
