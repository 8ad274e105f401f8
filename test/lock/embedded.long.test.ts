import { startEmbedded } from '../coordination/embedded-engine.ts'
import { describeLocks } from './contract.ts'

describeLocks('a fenbu server', async () => {
  const { url, stop } = await startEmbedded()
  return { url, fences: true, keepsOrder: true, stop }
})
