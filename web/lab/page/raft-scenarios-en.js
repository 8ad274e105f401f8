const FIGURE_8 = {
  a: '(a) n1 leads term 2. It appends `a` at index 2, which reaches only n2.',
  b: '(b) n1 crashes and restarts. n5 wins term 3 with the votes of n3 and n4, and appends its own entry 2, which reaches nobody.',
  reelected: 'n5 crashes and restarts too. n1 wins term 4, and appends entry 3.',
  c: '(c) n1, cut off from n2 and n5, copies `a` to n3 and n4. It counts three of five, but does not commit `a`, which is from an earlier term.',
}

/** The English texts of the guided Raft scenarios. */
export const RAFT_SCENARIOS_EN = {
  'raft-election': {
    title: 'An election and a write',
    summary: 'The first timer to expire starts an election. A majority elects, and a majority commits.',
    about:
      'Raft divides time into terms, each with at most one leader. A node has one vote per term, so only one candidate can get three of five. The leader then decides the order of all writes.',
    scenes: [
      {
        steps: {
          waiting: 'Five followers start with empty logs. Each has an election timer of random length.',
          candidate:
            'The timer of n1 expires first. It starts term 1, votes for itself, and sends RequestVote.',
          voted:
            'The others have not voted in term 1. Each stores its vote on disk, answers VoteGranted, and restarts its timer.',
          elected:
            'Three votes of five make n1 the leader. It starts its term with a no-op entry, shown as a dot.',
          followed:
            'Each AppendEntries restarts the timers. The leader repeats it as a heartbeat, so that none expires.',
          appended: 'A client writes `a`. The leader appends it to its log and sends it to the followers.',
          committed: 'Once three nodes store `a`, the leader commits it and answers the client.',
          learned: "The followers learn of the commit from the leader's next message.",
        },
      },
    ],
  },
  'raft-split-vote': {
    title: 'A split vote',
    summary: 'Two candidates get two votes each. Random timeouts break the tie.',
    about:
      'If two timers expire together, the votes can split so that nobody has a majority. That term has no leader. Every timeout is drawn at random, so the next attempt rarely collides again.',
    scenes: [
      {
        steps: {
          crashed: 'The leader n1 crashes. Its connections close, so the followers shorten their timers.',
          candidates:
            'n2 and n5 time out together. Both start term 2, vote for themselves, and send RequestVote.',
          split:
            'n3 hears n2 first, and n4 hears n5 first. Each refuses the other candidate. Both have two votes and need three, a majority of all five.',
          retried:
            'Nobody can win term 2, so the timers run on. n5 has drawn the shorter timeout, and starts term 3.',
          elected: 'A new term gives every node a new vote, and n5 wins. Term 2 never had a leader.',
        },
      },
    ],
  },
  'raft-short-log': {
    title: 'A vote refused for a shorter log',
    summary: 'A node that lacks a committed entry cannot become the leader.',
    about:
      'A node refuses a candidate whose log is behind its own: it compares the terms of the last entries, and then their indexes. Every majority includes a node with each committed entry, so a candidate that lacks one cannot win.',
    scenes: [
      {
        steps: {
          committed: 'n1 cannot reach n4 and n5. It commits `a` with n2 and n3, and answers the client.',
          crashed: 'n1 crashes. If n4 or n5 took over now, `a` would be lost.',
          candidate: 'n5 times out first. Its RequestVote says that its log ends at index 1.',
          refused:
            'n4 votes for it, but n2 and n3 refuse: their logs end at index 2. A refusal does not restart their timers.',
          elected: 'n2 times out and wins term 3. It has `a`, as any winner must.',
          caughtUp:
            'n4 and n5 reject the first AppendEntries, since they lack the entry before it. n2 goes back and sends them `a`.',
        },
      },
    ],
  },
  'raft-overwrite': {
    title: "A follower's log is overwritten",
    summary: 'The leader finds the last entry on which the logs agree, and replaces the rest.',
    about:
      'AppendEntries names the index and term of the entry before the new ones. A follower without that entry rejects it, and the leader tries an earlier one. The follower then replaces its conflicting entries, which were never committed.',
    scenes: [
      {
        steps: {
          stranded: 'n1 reaches only n2. `a` and `b` are on two nodes of five, so neither is committed.',
          crashed: 'n1 and n2 crash. The clients of `a` and `b` have no answer.',
          diverged:
            'n3 wins term 2 and commits `c`. Indexes 2 and 3 now hold different entries on different nodes.',
          elected: 'n3 crashes, and n2 restarts. n4 wins term 3, and assumes that all logs match its own.',
          rejected:
            'n2 rejects the AppendEntries: its entry 3 has term 1, and that of the leader has term 2.',
          overwritten:
            "The logs agree at index 1, so n4 sends all entries after it. n2 discards `a` and `b`, and stores the leader's entries.",
          committed: 'The three running nodes have the same committed log. No acknowledged write was lost.',
        },
      },
    ],
  },
  'raft-minority': {
    title: 'A leader in the minority',
    summary: 'A leader that is cut off can append entries, but cannot commit them.',
    about:
      'A leader does not notice a partition at once, and goes on accepting writes. That does no harm, because it answers a client only after a commit, and only one side of a partition can have a majority.',
    scenes: [
      {
        steps: {
          cut: 'A partition separates the leader n1 and n2 from the other three nodes.',
          stuck:
            'A client writes `a`. It reaches two nodes of five, so n1 cannot commit it, and the client waits.',
          steppedDown: 'No majority has answered n1 for an election timeout, so it steps down.',
          elected: 'The other side has had no heartbeats. n4 times out, and wins term 2 with three votes.',
          committed: 'n4 commits `b`: the majority goes on without n1 and n2.',
          healed:
            'The network heals. n1 and n2 follow the higher term and discard `a`, whose client learns that it was not executed.',
        },
      },
    ],
  },
  'raft-figure-8': {
    title: 'Figure 8: a majority is not enough',
    summary: 'An entry of an earlier term can be overwritten although a majority stores it.',
    about:
      "A leader commits by counting replicas only for entries of its own term; earlier ones commit with them. Both runs follow figure 8 of the Raft paper, and diverge after (c). Its entries of terms 3 and 4 are the new leaders' no-ops here, and n4 gets `a` too, so that n1 can count a majority.",
    scenes: [
      {
        title: '(d) Overwritten',
        steps: {
          ...FIGURE_8,
          crashed: 'n1 crashes before its entry of term 4 reaches anyone. `a` is on four nodes of five.',
          elected: 'n5 wins term 5. Its last entry has term 3, which beats the term 2 of `a`.',
          overwritten:
            '(d) n5 overwrites `a` on every node. Had n1 committed it in (c), a committed write would be lost.',
        },
      },
      {
        title: '(e) Committed',
        steps: {
          ...FIGURE_8,
          committed: '(e) Entry 3, of term 4, reaches a majority too. n1 commits it, and `a` with it.',
          refused: 'n1 crashes, and n5 tries again. n3 and n4 refuse: its last term is 3, and theirs is 4.',
          kept: 'n4 wins instead. `a` is committed on every node, and the entry of n5 is overwritten.',
        },
      },
    ],
  },
}
