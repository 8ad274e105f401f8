import { startRealZooKeeper } from '../../interop/real-zookeeper.ts'
import { describeTraps } from './traps.ts'

// A private server, because the tests count zxids, which the writes and sessions of any other test would advance.
describeTraps('ZooKeeper', () => startRealZooKeeper())
