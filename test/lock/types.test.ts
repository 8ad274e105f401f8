import type { Cluster, Redis } from 'ioredis'
import { expectTypeOf, it } from 'vitest'
import type { App, connect as connectApp } from '../../src/index.ts'
import type { connect, FencedLease, Lease, Locks, LocksTarget } from '../../src/lock/index.ts'

type LeaseOf<Target extends Parameters<typeof connect>[0]> =
  ReturnType<typeof connect<Target>> extends Locks<infer Exclusive> ? Exclusive : never
type AppLeaseOf<Target extends Parameters<typeof connectApp>[0]> =
  Awaited<ReturnType<typeof connectApp<Target>>> extends App<infer Exclusive> ? Exclusive : never

it('an exclusive lock has a token in its type exactly where its engine surely gives one', () => {
  expectTypeOf<LeaseOf<'zookeeper://zk1'>>().toEqualTypeOf<FencedLease>()
  expectTypeOf<LeaseOf<'postgres://host/shop'>>().toEqualTypeOf<FencedLease>()
  expectTypeOf<LeaseOf<'mysql://host/shop'>>().toEqualTypeOf<FencedLease>()
  expectTypeOf<LeaseOf<'mariadb://host/shop'>>().toEqualTypeOf<FencedLease>()
  expectTypeOf<LeaseOf<'redis://cache'>>().toEqualTypeOf<Lease>()
  expectTypeOf<LeaseOf<string>>().toEqualTypeOf<Lease>()
})

it('an application has the same, and tokens where its locks are those of its coordination', () => {
  expectTypeOf<AppLeaseOf<string>>().toEqualTypeOf<FencedLease>()
  expectTypeOf<AppLeaseOf<{ coordination: string }>>().toEqualTypeOf<FencedLease>()
  expectTypeOf<AppLeaseOf<{ coordination: string; lock: 'etcd://e1' }>>().toEqualTypeOf<FencedLease>()
  expectTypeOf<AppLeaseOf<{ lock: 'mysql://host/shop' }>>().toEqualTypeOf<FencedLease>()
  expectTypeOf<AppLeaseOf<{ coordination: string; lock: 'redis://cache' }>>().toEqualTypeOf<Lease>()
  expectTypeOf<AppLeaseOf<{ coordination: string; lock: string }>>().toEqualTypeOf<Lease>()
  expectTypeOf<AppLeaseOf<{ coordination: string; lock?: string }>>().toEqualTypeOf<Lease>()
})

it('takes the Sentinel and Cluster clients of ioredis', () => {
  expectTypeOf<{ redis: Redis }>().toExtend<LocksTarget>()
  expectTypeOf<{ redis: Cluster }>().toExtend<LocksTarget>()
})
