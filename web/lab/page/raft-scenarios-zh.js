const FIGURE_8 = {
  a: '(a) n1 是任期 2 的 Leader，它在索引 2 追加 `a`，但只复制到了 n2。',
  b: '(b) n1 崩溃后重启。n5 凭 n3 和 n4 的选票成为任期 3 的 Leader，追加了自己的日志 2，但没能复制出去。',
  reelected: 'n5 也崩溃后重启。n1 成为任期 4 的 Leader，并追加日志 3。',
  c: '(c) n1 连不上 n2 和 n5，把 `a` 复制到了 n3 和 n4。它确认已有三个副本，但仍不提交，因为 `a` 属于之前的任期。',
}

/** The Chinese texts of the guided Raft scenarios, with the keys of `raft-scenarios-en.js`. */
export const RAFT_SCENARIOS_ZH = {
  'raft-election': {
    title: '选举与写入',
    summary: '最先超时的节点发起选举。当选和提交都需要多数派。',
    about:
      'Raft 把时间划分为任期，每个任期最多有一个 Leader。每个节点在一个任期内只投一票，所以五票中能拿到三票的候选人最多一个。此后所有写入的顺序都由 Leader 决定。',
    scenes: [
      {
        steps: {
          waiting: '五个 Follower 启动，日志为空，各自的选举计时器时长随机。',
          candidate: 'n1 最先超时。它进入任期 1，投票给自己，并发出 RequestVote。',
          voted: '其他节点在任期 1 还没投过票。它们先把投票落盘，再回复 VoteGranted，并重置计时器。',
          elected: 'n1 拿到五票中的三票，成为 Leader。它先追加一条 no-op 日志，图中显示为圆点。',
          followed: '每个 AppendEntries 都会重置计时器。Leader 把它作为心跳不断发送，因此没有节点超时。',
          appended: '客户端写入 `a`。Leader 把它追加到日志，并发给各 Follower。',
          committed: '三个节点保存了 `a` 之后，Leader 提交它并响应客户端。',
          learned: 'Follower 从 Leader 的下一条消息得知 `a` 已提交。',
        },
      },
    ],
  },
  'raft-split-vote': {
    title: '选票瓜分',
    summary: '两个候选人各得两票，由随机超时打破平局。',
    about:
      '两个节点同时超时，选票就可能被瓜分，谁都不过半，这个任期便没有 Leader。每次的超时时间都是随机的，所以下一轮很少再次冲突。',
    scenes: [
      {
        steps: {
          crashed: 'Leader n1 崩溃。连接随之断开，各 Follower 因此缩短计时器。',
          candidates: 'n2 和 n5 同时超时，都进入任期 2，投票给自己，并发出 RequestVote。',
          split:
            'n3 先收到 n2 的请求，n4 先收到 n5 的，投票后便拒绝另一方。双方各得两票，而当选需要三票：多数派按全部五个节点计算。',
          retried: '任期 2 无人能当选，计时器继续走。n5 随机到的超时更短，率先进入任期 3。',
          elected: '新的任期里每个节点都可以重新投票，n5 当选。任期 2 始终没有 Leader。',
        },
      },
    ],
  },
  'raft-short-log': {
    title: '日志较短，拒绝投票',
    summary: '缺少已提交日志的节点无法成为 Leader。',
    about:
      '节点不会投票给日志比自己旧的候选人：先比较最后一条日志的任期，再比较索引。对于每条已提交的日志，任何多数派中都有节点保存着它，所以缺少它的候选人无法当选。',
    scenes: [
      {
        steps: {
          committed: 'n1 连不上 n4 和 n5。它依靠 n2 和 n3 提交了 `a`，并响应客户端。',
          crashed: 'n1 崩溃。如果此时由 n4 或 n5 接任，`a` 就会丢失。',
          candidate: 'n5 最先超时。它的 RequestVote 表明自己的日志只到索引 1。',
          refused: 'n4 投票给它，但 n2 和 n3 的日志已到索引 2，因此拒绝。拒绝投票不会重置计时器。',
          elected: 'n2 超时后成为任期 3 的 Leader。它有 `a`，任何当选者都必然如此。',
          caughtUp: 'n4 和 n5 缺少前一条日志，拒绝了第一个 AppendEntries。n2 于是回退，把 `a` 补发给它们。',
        },
      },
    ],
  },
  'raft-overwrite': {
    title: 'Follower 的日志被覆盖',
    summary: 'Leader 找到双方最后一条一致的日志，替换其后的内容。',
    about:
      'AppendEntries 会带上前一条日志的索引和任期。Follower 没有这条日志就拒绝，Leader 则回退重试。找到匹配位置后，Follower 替换掉冲突的日志，它们从未被提交过。',
    scenes: [
      {
        steps: {
          stranded: 'n1 只能连上 n2。`a` 和 `b` 只在五个节点中的两个上，都没有提交。',
          crashed: 'n1 和 n2 崩溃。写入 `a` 和 `b` 的客户端没有得到响应。',
          diverged: 'n3 成为任期 2 的 Leader，并提交了 `c`。现在各节点在索引 2 和 3 上的日志并不相同。',
          elected: 'n3 崩溃，n2 重启。n4 成为任期 3 的 Leader，并先假定所有节点的日志都与自己一致。',
          rejected: 'n2 拒绝了这个 AppendEntries：它的日志 3 属于任期 1，而 Leader 的属于任期 2。',
          overwritten:
            '双方在索引 1 处一致，n4 于是发送其后的全部日志。n2 删除 `a` 和 `b`，改存 Leader 的日志。',
          committed: '三个存活节点的日志完全相同，且都已提交。已确认的写入没有丢失。',
        },
      },
    ],
  },
  'raft-minority': {
    title: '少数派中的 Leader',
    summary: '被隔离的 Leader 可以追加日志，但无法提交。',
    about:
      'Leader 不会立即察觉网络分区，仍会接收写入。这并无危害：它只在提交之后才响应客户端，而分区的两侧最多只有一侧是多数派。',
    scenes: [
      {
        steps: {
          cut: '网络分区把 Leader n1 和 n2 与另外三个节点隔开。',
          stuck: '客户端写入 `a`。它只复制到五个节点中的两个，n1 无法提交，客户端只能等待。',
          steppedDown: 'n1 在一个选举超时内都没有收到多数派的响应，于是主动退位。',
          elected: '另一侧一直收不到心跳。n4 超时，以三票成为任期 2 的 Leader。',
          committed: 'n4 提交了 `b`：没有 n1 和 n2，多数派照常工作。',
          healed: '网络恢复。n1 和 n2 跟随更高的任期并删除 `a`，它的客户端得知写入未执行。',
        },
      },
    ],
  },
  'raft-figure-8': {
    title: '论文图 8：过半还不够',
    summary: '之前任期的日志即使已复制到多数派，仍可能被覆盖。',
    about:
      'Leader 只对本任期的日志按副本数提交，之前任期的日志随之间接提交。两次运行都按照 Raft 论文的图 8 进行，在 (c) 之后分开。图中任期 3 和 4 的日志在这里是新 Leader 的 no-op；n4 也会收到 `a`，这样 n1 才能确认副本过半。',
    scenes: [
      {
        title: '(d) 被覆盖',
        steps: {
          ...FIGURE_8,
          crashed: '任期 4 的日志还没复制出去，n1 就崩溃了。此时五个节点中有四个保存着 `a`。',
          elected: 'n5 成为任期 5 的 Leader：它的最后一条日志属于任期 3，比任期 2 的 `a` 更新。',
          overwritten: '(d) n5 覆盖了所有节点上的 `a`。假如 n1 在 (c) 提交了它，已提交的写入就丢失了。',
        },
      },
      {
        title: '(e) 已提交',
        steps: {
          ...FIGURE_8,
          committed: '(e) 任期 4 的日志 3 也复制到了多数派。n1 提交它，`a` 随之提交。',
          refused: 'n1 崩溃，n5 再次竞选。n3 和 n4 拒绝：n5 最后一条日志的任期是 3，而它们的是 4。',
          kept: '最终 n4 当选。`a` 在所有节点上提交，被覆盖的是 n5 的日志。',
        },
      },
    ],
  },
}
