import { isRnacos } from '../interop/given-nacos.ts'
import { startRealNacos } from '../interop/real-nacos.ts'
import { describeRegistry } from '../registry/contract.ts'
import { describeNacos } from './cases.ts'
import { forContract } from './contract-engine.ts'

// The first start may build the server, so this comes first.
describeNacos('Nacos', startRealNacos, { isRnacos })
describeRegistry('Nacos', async () => forContract(await startRealNacos()), {
  hasSessions: false,
  canErase: false,
})
