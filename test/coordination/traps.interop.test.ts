import { sharedZooKeeper } from '../interop/shared-engines.ts'
import { describeTraps } from './traps.ts'

describeTraps('ZooKeeper', sharedZooKeeper)
