import { sharedZooKeeper } from '../../interop/shared-engines.ts'
import { describeZkVerbs } from './zk-verbs.ts'

describeZkVerbs('ZooKeeper', sharedZooKeeper)
