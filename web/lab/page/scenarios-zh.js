import { RAFT_SCENARIOS_ZH } from './raft-scenarios-zh.js'

/** The Chinese texts of the scenarios, with the keys of `scenarios-en.js`. */
export const SCENARIOS_ZH = {
  raft: {
    tab: 'Raft',
    title: 'Raft',
    about:
      '三个节点通过 RequestVote 选出 Leader，Leader 再用 AppendEntries 复制日志。让 Leader 崩溃或切断一条链路，观察集群如何恢复。',
  },
  zab: {
    tab: 'ZAB',
    title: 'ZAB',
    about:
      'ZooKeeper 的协议分为四个阶段：选举（NOTIFICATION）、发现（CEPOCH、NEWEPOCH）、同步（DIFF、NEWLEADER）和广播（PROPOSE、ACK、COMMIT）。zxid 1:2 表示 epoch 1 的第 2 个事务；计数器在每个 epoch 重新开始，1:0 是它的起点。',
  },
  paxos: {
    tab: 'Paxos',
    title: 'Basic Paxos',
    about:
      '三个节点就一个值达成一致。提案者先取得多数派的承诺（阶段一），再请求接受者接受一个值（阶段二）。提案编号 2.3 表示 n3 的第 2 轮。',
  },
  'multi-paxos': {
    tab: 'Multi-Paxos',
    title: 'Multi-Paxos',
    about:
      '日志的每个槽位对应一个 Paxos 实例。Leader 对所有未决槽位只执行一次阶段一，之后每次写入只需要 Accept 和 Accepted。让 Leader 崩溃，观察下一个 ballot 如何产生。',
  },
  '2pc': {
    tab: '2PC',
    title: '两阶段提交',
    about:
      '一个事务在两个仓库之间调拨三件货。两个参与者都 prepare 之后协调者崩溃，参与者只能持锁阻塞，直到协调者重启。',
  },
  '3pc': {
    tab: '3PC',
    title: '三阶段提交',
    about:
      '两个参与者都 prepare 之后协调者崩溃。参与者超时后执行终止协议，不等协调者重启就释放了锁。这里使用多数派（quorum）终止协议：只有参与者的多数派才能决议，因此两个参与者之间发生分区时会阻塞。不要求多数派的变体见场景演示“3PC 脑裂”。',
  },

  ...RAFT_SCENARIOS_ZH,

  'paxos-livelock': {
    title: 'Paxos 活锁',
    summary: '没有退避时，两个提案者会不停地互相抢占。',
    about:
      'Paxos 允许任何节点发起提案。编号更大的 Prepare 会使接受者拒绝编号较小的 Accept，于是两个提案者可能不停地互相抢占：不会选错，但也永远选不出。提案编号 2.3 表示 n3 的第 2 轮。',
    scenes: [
      {
        title: '没有退避',
        steps: {
          proposed: 'n1 提出 `a`，n3 提出 `b`，两者都进入阶段一。',
          accept: 'n3 发出 Accept，但 n1 已经用更大的编号重新发起了 Prepare。',
          refused: '接受者拒绝了这个 Accept，n3 又换用更大的编号重试。',
          again: '一轮又一轮，始终没有值被选定。只要时序不变，就会一直循环下去。',
        },
      },
      {
        title: '随机退避',
        steps: {
          proposed: '同样的请求，同样的时刻。',
          preempted: 'n1 看到 n3 的编号更大，先随机等待一段时间再重试。',
          accept: '在此期间，n3 不受干扰地进入阶段二。',
          chosen: '多数派接受了 `b`。退避使活锁的概率很低，但不能从理论上杜绝。',
        },
      },
    ],
  },
  'paxos-order': {
    title: '后发起的提案先被选定',
    summary: 'Paxos 保证选出一个值，但不保证它是最先提出的。',
    about:
      'Paxos 只保证最终选定一个值，不保证全局时序。如果 `a` 是“创建文件”，`b` 是“写入该文件”，顺序就很重要。',
    scenes: [
      {
        steps: {
          first: '客户端向 n1 提交 `a`，n1 以编号 1.1 进入阶段一。',
          second: '2 毫秒后，另一个客户端向 n3 提交 `b`，它的编号 1.3 更大。',
          preempted: 'n1 还没取得多数派，就对 1.3 做出了承诺。此时没有任何接受者接受过 `a`。',
          chosen: 'n3 可以提出自己的值，`b` 被选定。',
          answered: '第一个客户端得知选定的是 `b`，只能在后续实例中重新提交 `a`，排在 `b` 之后。',
        },
      },
    ],
  },
  'zab-order': {
    title: '唯一的 Leader：没有活锁，全局有序',
    summary: '只有一个提案者就不会活锁，写入按到达的顺序提交。',
    about:
      '两个客户端几乎同时写入，网络同样缓慢。Paxos 中两个节点互相竞争；ZAB 中所有写入都交给唯一的 Leader，由它分配 zxid：没有人与它竞争，zxid 也就成了全局时序。',
    scenes: [
      {
        title: 'Paxos：两个提案者',
        steps: {
          proposed: 'n1 提出 `a`，10 毫秒后 n3 提出 `b`。',
          accept: '后提出的值反而先进入阶段二。',
          refused: 'n1 已经用更大的编号重试，这个 Accept 被拒绝。',
          again: '一轮又一轮，始终没有值被选定。',
        },
      },
      {
        title: 'ZAB：一个 Leader',
        steps: {
          first: 'Leader 为 `a` 分配下一个 zxid 并发出提案。',
          second: '不等 `a` 完成，它就为 `b` 分配了紧随其后的 zxid。',
          committed: '一次往返之后，`a` 被提交。',
          ordered: '所有节点都先提交 `a`，再提交 `b`。',
        },
      },
    ],
  },
  'chosen-value': {
    title: '选定的值不能改，znode 可以改',
    summary: 'Paxos 只做一次决定，ZAB 则对修改的序列达成一致。',
    about:
      'Paxos 一旦选定一个值，之后的提案都必须沿用它。ZooKeeper 的数据需要修改，所以 ZAB 达成一致的对象是写操作的日志：日志项本身不变，但每一项都会修改 znode。',
    scenes: [
      {
        title: 'Paxos',
        steps: {
          chosen: 'n1 和 n2 接受了 `a`，`a` 被选定。n3 与 n1 之间的链路已断，Chosen 消息也丢失了。',
          second: '客户端向 n3 提交 `b`，而 n3 对 `a` 一无所知。',
          reported: '任何多数派中都有接受过 `a` 的节点。n2 在 Promise 中报告了它。',
          adopted: 'n3 必须放弃 `b`，改为提出 `a`。',
          answered: '提交 `b` 的客户端得到的结果是 `a`。',
        },
      },
      {
        title: 'ZAB 上的 znode',
        steps: {
          created: '第一次写入被提交，创建了值为 `a` 的 /config。',
          second: '客户端写入 `b`。Leader 追加新的日志项，旧的保持不变。',
          changed: '所有节点按顺序应用了这两项：/config 变为 `b`，版本为 1。',
        },
      },
    ],
  },
  'leader-crash': {
    title: 'Leader 宕机：Raft、ZAB 与 Multi-Paxos',
    summary: '三种算法面对同一次崩溃，并排对比。',
    about:
      'Leader n3 只把 `a` 复制到了 n1，`b` 还没复制出去就崩溃了。三种算法都保住 `a`、丢弃 `b` 并继续提交 `c`，区别在于谁能当选，以及日志如何对齐。这里的 Raft 与论文一致，未启用 PreVote。',
    scenes: [
      {
        title: 'Raft',
        steps: {
          committed: 'n1 确认了 AppendEntries，`a` 被提交。n2 没有收到它。',
          crashed: 'Leader 崩溃，只有它保存着 `b`。',
          refused: 'n2 先超时并发出 RequestVote。它的日志较短，n1 拒绝投票。',
          elected: '只有 n1 能当选，所以新 Leader 必然已经有 `a`。',
          continued: 'n1 补齐了 n2 的日志，并在自己的任期内提交 `c`。',
          caughtUp: 'n3 作为 Follower 回归，AppendEntries 覆盖了 `b`。',
        },
      },
      {
        title: 'ZAB',
        steps: {
          committed: 'n1 确认了 PROPOSE，`a` 被提交。n2 没有收到它。',
          crashed: 'Leader 崩溃，只有它保存着 `b`。',
          synchronized: '两个节点都投给 zxid 更大的 n1。n1 通过 DIFF 把 `a` 同步给 n2。',
          elected: '多数派已在 epoch 2 完成同步，n1 这时才成为 Leader。',
          continued: 'n1 用 zxid 2:1 提交 `c`：计数器在每个 epoch 重新开始。',
          caughtUp: 'n3 作为 Follower 回归，收到 TRUNC 后删除 `b`。',
        },
      },
      {
        title: 'Multi-Paxos',
        steps: {
          committed: 'n1 响应了 Accept，`a` 在它的槽位上被选定。n2 没有收到它。',
          crashed: 'Leader 崩溃，只有它保存着 `b`。',
          reported: 'n2 虽然落后，仍可以发出 Prepare。n1 在 Promise 中报告了 `a`。',
          elected: 'n2 成为 Leader，必须用自己的 ballot 重新提出 `a`。',
          continued: '`c` 沿用同一个 ballot，只需要阶段二。',
          caughtUp: 'n3 回归并拉取已选定的值，`b` 被替换。',
        },
      },
    ],
  },

  '2pc-blocking': {
    title: '2PC 缺点一：同步阻塞',
    summary: '最慢的参与者投票之前，其他参与者都不能释放锁。',
    about: '参与者从投票到收到决议一直持有锁，而决议要等最慢的参与者。需要这些行的其他事务只能等待或失败。',
    scenes: [
      {
        steps: {
          paused: '仓库 B 暂停，例如发生了长时间的 GC。',
          locked: '仓库 A 完成 prepare 并投赞成票，这一行从此被锁定。',
          conflict: '第二个事务也需要这一行。A 本身正常，却只能投反对票；真实的数据库会让它等锁。',
          voted: 'B 恢复运行，投赞成票。',
          released: '直到这时，第一个事务才能提交并释放锁。',
        },
      },
    ],
  },
  '2pc-single-point': {
    title: '2PC 缺点二：单点问题',
    summary: '没有协调者，已 prepare 的参与者无法做出决议。',
    about:
      '已 prepare 的参与者不能单方面提交或回滚。如果协调者在任何人得知决议之前宕机，所有参与者都会阻塞。因此 fenbu 把决议写入可由其他协调者接管的事务日志。',
    scenes: [
      {
        steps: {
          crashed: '两个参与者都投了赞成票，协调者随即崩溃。',
          inquired: '参与者超时后互相询问，但谁也不知道决议，只能继续持锁。',
          restarted: '协调者重启，日志中没有提交记录。',
          aborted: '它对之后的询问一律回答 ABORT（推定回滚），锁终于释放。',
        },
      },
    ],
  },
  '2pc-inconsistency': {
    title: '2PC 缺点三：数据不一致',
    summary: 'COMMIT 只送达了一部分参与者。',
    about:
      '各参与者不会在同一瞬间提交。如果只有一部分收到 COMMIT，在协调者联系上其余参与者之前，已提交的数据就是不一致的。协调者若没有把决议写入日志，这种不一致将无法修复。',
    scenes: [
      {
        steps: {
          cut: '协调者收齐投票后，网络分区隔离了仓库 B。',
          lost: '协调者把决议写入日志并发送 COMMIT，发给 B 的那条丢失了。',
          differ: 'A 已提交，剩 97 件；B 处于未决状态，仍是 100 件。此时读取两边会发现少了 3 件。',
          repaired: '网络恢复，协调者重发 COMMIT，总数回到 200 件。',
        },
      },
    ],
  },
  '2pc-fault-tolerance': {
    title: '2PC 缺点四：容错性差',
    summary: '一个参与者无响应，整个事务就回滚。',
    about: '共识只需要多数派，提交却需要所有参与者。只要有一个不响应，协调者就只能等到超时再回滚。',
    scenes: [
      {
        steps: {
          down: '仓库 B 崩溃。',
          voted: '仓库 A 完成 prepare，锁定该行并投赞成票。',
          resent: 'B 没有投票。故障可能只是暂时的，协调者重发 PREPARE。',
          aborted: '投票超时，协调者决定回滚。',
          released: 'A 撤销修改。整个超时期间它一直持有锁。',
        },
      },
    ],
  },
  '3pc-split': {
    title: '3PC 脑裂',
    summary: '网络分区时，一侧提交，另一侧回滚。',
    about:
      '三阶段提交把无响应的节点当作已宕机，以此避免阻塞。网络分区时两侧都这样判断，就可能做出相反的决议。改为只允许多数派决议可以保持一致，但又会阻塞。',
    scenes: [
      {
        title: '可达的节点自行决议',
        steps: {
          cut: '两个参与者都投了赞成票，随后网络分区隔离了仓库 B。',
          precommitted: '只有 A 收到了 PRECOMMIT。',
          committed: '协调者认为 B 已宕机，A 提交。',
          aborted: 'B 认为其他节点都已宕机。它没有预提交过，于是回滚：3 件货凭空消失。',
        },
      },
      {
        title: '只有多数派才能决议',
        steps: {
          cut: '同样的网络分区。',
          precommitted: '只有 A 收到了 PRECOMMIT，在两个参与者中不构成多数派。',
          waits: 'B 也凑不齐多数派。双方都像 2PC 一样持锁等待。',
          agreed: '网络恢复，双方都提交。',
        },
      },
    ],
  },
  '3pc-late-abort': {
    title: '3PC 与迟到的 ABORT',
    summary: 'ABORT 还在路上，参与者已经超时提交。',
    about:
      '教科书式的 3PC 在两侧都引入了超时机制：协调者收不齐确认就回滚，已预提交的参与者等不到消息就提交。只要一条消息迟到，双方的结果就会不一致。',
    scenes: [
      {
        steps: {
          cut: '两个参与者都投了赞成票，随后网络分区隔离了仓库 B。',
          precommitted: '只有 A 收到了 PRECOMMIT 并回复确认。',
          delayed: '协调者等待 B 超时，决定回滚。发给 A 的 ABORT 在网络中被延迟。',
          committed: 'A 也超时了。它已经预提交，于是提交了一个已被回滚的事务。',
        },
      },
    ],
  },

  cap: {
    title: 'CP 与 AP',
    summary: '网络分区时，一种数据集拒绝请求，另一种返回旧数据。',
    about:
      '三台服务器统计访客数，网络分区隔离了 n3。它无法知道其他节点做了什么，只能拒绝客户端（一致性），或者用本地状态作答（可用性）。账户余额应选 CP，访客数则可以选 AP。',
    scenes: [
      {
        title: 'CP：Raft',
        steps: {
          cut: '所有服务器都已记下一位访客，随后网络分区隔离了 n3。',
          majority: 'n1 和 n2 构成多数派，提交了第二位访客。',
          write: 'n3 联系不上多数派，拒绝写入。',
          read: '线性一致读同样被拒绝，而不是返回过期的 1。',
          healed: '网络恢复，n3 追上进度。共接受了两位访客，没有返回过任何旧数据。',
        },
      },
      {
        title: 'AP：CRDT 计数器',
        steps: {
          cut: '所有服务器都已记下一位访客，随后网络分区隔离了 n3。',
          majority: 'n1 把第二位访客写入本地磁盘，然后把增量发给其他节点。',
          write: 'n3 虽然联系不上任何节点，仍然记下了第三位访客。',
          read: '读请求得到的结果是 2，而真实的访客数是 3。',
          healed: '网络恢复，各节点交换增量，最终都收敛到 3，没有丢失任何访客。',
        },
      },
    ],
  },
  'lock-fencing': {
    title: '暂停的持锁者',
    summary: '租约拦不住暂停过的进程，fencing token 可以。',
    about:
      '分布式锁基于租约，持有者崩溃也不会死锁。但持有者如果暂停得比租约还久，恢复后仍以为自己持有锁。因此每次加锁都会得到更大的 token，存储则拒绝比已接受的 token 更小的写入。',
    scenes: [
      {
        title: '存储不检查 token',
        steps: {
          granted: '客户端 A 获得锁，token 为 1，并确认租约仍然有效。',
          paused: 'A 在写入之前暂停，例如发生了长时间的 GC。',
          expired: 'A 的租约过期，客户端 B 获得锁，token 为 2。',
          written: 'B 写入 `b` 并释放锁。',
          resumed: 'A 从暂停处继续执行，发出写入请求。',
          outcome: '存储接受了这次写入，B 的数据被覆盖。',
        },
      },
      {
        title: '存储检查 token',
        steps: {
          granted: '客户端 A 获得锁，token 为 1，并确认租约仍然有效。',
          paused: 'A 在写入之前暂停，例如发生了长时间的 GC。',
          expired: 'A 的租约过期，客户端 B 获得锁，token 为 2。',
          written: 'B 写入 `b`，存储记下 token 2。',
          resumed: 'A 从暂停处继续执行，发出写入请求。',
          outcome: 'token 1 小于 2，存储拒绝了这次写入。',
        },
      },
    ],
  },
  'snowflake-clock': {
    title: '雪花 ID 的时钟回拨',
    summary: '直接使用系统时钟的生成器会产生重复 ID。',
    about:
      '雪花 ID 由时间戳、机器号和序列号组成，这里写作“时间·机器号·序列号”。时钟回拨后，相同的时间戳会再次出现。fenbu 的生成器使用永不倒退的逻辑时间。',
    scenes: [
      {
        title: '直接使用系统时钟',
        steps: {
          first: '应用用新 ID 插入一行。',
          back: '时钟被回拨 60 毫秒，NTP 校时就可能造成这种情况。',
          repeated: '时钟再次走到 5020，生成器给出了与第一个相同的 ID。',
          duplicate: '数据库中已经存在这个主键。',
        },
      },
      {
        title: 'fenbu/id',
        steps: {
          first: '应用用新 ID 插入一行。',
          back: '时钟被回拨 60 毫秒。',
          continued: '生成器停留在时间 5050，只递增序列号。',
          further: '时钟又被回拨 1.2 秒。',
          refused: 'ID 最多允许领先时钟 1 秒，因此 next() 抛出 ID_CLOCK_BEHIND。',
          resumed: '时钟落后已不足 1 秒，恢复发号。没有任何 ID 重复。',
        },
      },
    ],
  },
}
