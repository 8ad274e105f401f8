import { describeRegistry } from '../registry/contract.ts'
import { describeNacos } from './cases.ts'
import { forContract } from './contract-engine.ts'
import { startNacosStandIn } from './stand-in.ts'

describeRegistry('the stand-in for Nacos', async () => forContract(await startNacosStandIn()), {
  hasSessions: false,
  withSlowTests: false,
})
describeNacos('the stand-in for Nacos', startNacosStandIn)
