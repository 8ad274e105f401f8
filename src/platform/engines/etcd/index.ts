export { type EtcdEngine, openEtcd } from './etcd.ts'
export { type EtcdRange, etcdKey, etcdKeysBelow, etcdNameBelow } from './keys.ts'
