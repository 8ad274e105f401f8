import { RAFT_SCENARIOS_EN } from './raft-scenarios-en.js'

/** The English texts of the scenarios, by name. `scenes` has a title and the captions of the steps for each scene. */
export const SCENARIOS_EN = {
  raft: {
    tab: 'Raft',
    title: 'Raft',
    about:
      'Three nodes elect a leader with RequestVote, and it replicates its log with AppendEntries. Crash the leader or cut a link to see how they recover.',
  },
  zab: {
    tab: 'ZAB',
    title: 'ZAB',
    about:
      "ZooKeeper's protocol in four phases: election (NOTIFICATION), discovery (CEPOCH, NEWEPOCH), synchronization (DIFF, NEWLEADER) and broadcast (PROPOSE, ACK, COMMIT). Zxid 1:2 is transaction 2 of epoch 1. The counter restarts in each epoch, and 1:0 marks its start.",
  },
  paxos: {
    tab: 'Paxos',
    title: 'Single-decree Paxos',
    about:
      'Three nodes choose one value. A proposer collects a majority of promises (phase 1), and then asks the acceptors to accept a value (phase 2). Ballot 2.3 is round 2 of n3.',
  },
  'multi-paxos': {
    tab: 'Multi-Paxos',
    title: 'Multi-Paxos',
    about:
      'One Paxos instance for each slot of a log. The leader runs phase 1 once for all open slots, so each write needs only Accept and Accepted. Crash the leader to see the next ballot.',
  },
  '2pc': {
    tab: '2PC',
    title: 'Two-phase commit',
    about:
      'A transaction moves three items between two stock databases. The coordinator crashes after both are prepared, so they block, holding their locks, until it restarts.',
  },
  '3pc': {
    tab: '3PC',
    title: 'Three-phase commit',
    about:
      'The coordinator crashes after both participants are prepared. They run the termination protocol, and release their locks long before it restarts. This variant uses quorum termination: only a majority of the participants may decide, so a partition between the two blocks them. The guided scenario "The 3PC split" shows the variant without a quorum.',
  },

  ...RAFT_SCENARIOS_EN,

  'paxos-livelock': {
    title: 'Paxos livelock',
    summary: 'Two proposers preempt each other for ever, unless they back off.',
    about:
      'Any Paxos node may propose. A higher Prepare makes the acceptors refuse the Accept of a lower ballot, so two proposers can preempt each other for ever. Nothing wrong is chosen, but nothing is chosen at all. Ballot 2.3 is round 2 of n3.',
    scenes: [
      {
        title: 'No backoff',
        steps: {
          proposed: 'n1 proposes `a`, and n3 proposes `b`. Both start phase 1.',
          accept: 'n3 sends Accept, but n1 has already retried with a higher ballot.',
          refused: 'The acceptors refuse the Accept, and n3 retries with a still higher ballot.',
          again:
            'Round follows round, and no value is chosen. The pattern repeats as long as the timing does.',
        },
      },
      {
        title: 'Random backoff',
        steps: {
          proposed: 'The same requests at the same times.',
          preempted: 'n1 sees the higher ballot of n3, and waits for a random time before it retries.',
          accept: 'Meanwhile n3 starts phase 2 undisturbed.',
          chosen: 'A majority has accepted `b`. Backoff makes progress likely, but does not guarantee it.',
        },
      },
    ],
  },
  'paxos-order': {
    title: 'A later proposal is chosen first',
    summary: 'Paxos agrees on one value, which need not be the first one proposed.',
    about:
      'Paxos guarantees that only one value is chosen, and not that it is the earliest. If `a` is "create the file" and `b` is "write to it", that matters.',
    scenes: [
      {
        steps: {
          first: 'A client proposes `a` at n1, which starts phase 1 with ballot 1.1.',
          second: 'Two milliseconds later another client proposes `b` at n3, with the higher ballot 1.3.',
          preempted:
            'n1 promises ballot 1.3 before it has a majority for its own. No acceptor has accepted `a`.',
          chosen: 'n3 is free to propose its own value, and `b` is chosen.',
          answered:
            'The first client learns that `b` was chosen. It must propose `a` again in a later instance, after `b`.',
        },
      },
    ],
  },
  'zab-order': {
    title: 'ZAB: no livelock, one order',
    summary: 'With one proposer there is no livelock, and writes commit in the order of arrival.',
    about:
      'Two clients write at nearly the same time, on the same slow network. In Paxos their nodes compete. In ZAB all writes go to one leader, which numbers them with zxids: nothing can preempt it, and the zxids are a global order.',
    scenes: [
      {
        title: 'Paxos: two proposers',
        steps: {
          proposed: 'n1 proposes `a`, and n3 proposes `b` 10 ms later.',
          accept: 'The later value reaches phase 2 first.',
          refused: 'n1 has retried with a higher ballot, so that Accept is refused.',
          again: 'Round follows round, and no value is chosen.',
        },
      },
      {
        title: 'ZAB: one leader',
        steps: {
          first: 'The leader gives `a` the next zxid, and proposes it.',
          second: 'It gives `b` the zxid after that, without waiting for `a`.',
          committed: 'One round trip later, `a` is committed.',
          ordered: 'Every node has committed `a` and then `b`.',
        },
      },
    ],
  },
  'chosen-value': {
    title: 'A chosen value and a znode',
    summary: 'A value that Paxos has chosen cannot change. A znode on ZAB can.',
    about:
      'Once Paxos has chosen a value, every later proposal must adopt it. ZooKeeper needs data that changes, so ZAB agrees on a log of writes instead. The entries never change, but each one modifies the znode.',
    scenes: [
      {
        title: 'Paxos',
        steps: {
          chosen:
            'n1 and n2 have accepted `a`, so it is chosen. n3 is cut off from n1, and the Chosen messages are lost.',
          second: 'A client proposes `b` at n3, which knows nothing of `a`.',
          reported: 'Any majority includes a node that accepted `a`. n2 reports it in its Promise.',
          adopted: 'n3 must propose `a` instead of `b`.',
          answered: 'The client that proposed `b` gets `a`.',
        },
      },
      {
        title: 'A znode on ZAB',
        steps: {
          created: 'The first write is committed, and creates /config with the value `a`.',
          second: 'A client writes `b`. The leader appends a new entry, and the old one stays as it is.',
          changed: 'Every node has applied both entries in order: /config is `b`, in version 1.',
        },
      },
    ],
  },
  'leader-crash': {
    title: 'The leader dies',
    summary: 'The same crash under Raft, ZAB and Multi-Paxos, side by side.',
    about:
      'The leader n3 replicates `a` only to n1, and crashes before `b` reaches anyone. All three protocols keep `a`, drop `b` and continue with `c`. They differ in who may lead, and in how the logs are brought together. Raft runs without PreVote here, as in its paper.',
    scenes: [
      {
        title: 'Raft',
        steps: {
          committed: 'n1 has acknowledged AppendEntries, so `a` is committed. n2 lacks it.',
          crashed: 'The leader crashes, and only it has `b`.',
          refused: 'n2 times out first and sends RequestVote. n1 refuses, because the log of n2 is shorter.',
          elected: 'Only n1 can win, so the new leader already has `a`.',
          continued: 'n1 has filled the log of n2, and commits `c` in its own term.',
          caughtUp: 'n3 returns as a follower, and AppendEntries overwrites `b`.',
        },
      },
      {
        title: 'ZAB',
        steps: {
          committed: 'n1 has acknowledged PROPOSE, so `a` is committed. n2 lacks it.',
          crashed: 'The leader crashes, and only it has `b`.',
          synchronized: 'Both vote for n1, which has the higher zxid. It sends n2 a DIFF with `a`.',
          elected: 'A majority is synchronized in epoch 2. Only now does n1 lead.',
          continued: 'n1 commits `c` with zxid 2:1: the counter restarts in each epoch.',
          caughtUp: 'n3 returns as a follower, and TRUNC makes it discard `b`.',
        },
      },
      {
        title: 'Multi-Paxos',
        steps: {
          committed: 'n1 has answered Accept, so `a` is chosen in its slot. n2 lacks it.',
          crashed: 'The leader crashes, and only it has `b`.',
          reported: 'n2 sends Prepare, although it is behind. n1 reports `a` in its Promise.',
          elected: 'n2 leads, and must propose `a` again in its own ballot.',
          continued: '`c` needs only phase 2, in the same ballot.',
          caughtUp: 'n3 returns and fetches the chosen values, which replace `b`.',
        },
      },
    ],
  },

  '2pc-blocking': {
    title: '2PC, drawback 1: blocking',
    summary: 'Every participant holds its locks until the slowest one has voted.',
    about:
      'A participant holds its locks from its vote until the decision, and the decision waits for the slowest participant. Other transactions that need these rows wait or fail.',
    scenes: [
      {
        steps: {
          paused: 'Stock B pauses, as in a long garbage collection.',
          locked: 'Stock A prepares and votes yes. Its row is locked from now on.',
          conflict:
            'A second transaction needs that row. A is healthy, but must vote no; a database would make it wait.',
          voted: 'B resumes and votes yes.',
          released: 'Only now can the first transaction commit and release its locks.',
        },
      },
    ],
  },
  '2pc-single-point': {
    title: '2PC, drawback 2: single point of failure',
    summary: 'Prepared participants cannot decide without the coordinator.',
    about:
      "A prepared participant may neither commit nor abort on its own. If the coordinator fails before anyone has its decision, all participants block. fenbu's transactions therefore keep the decision in a log that another coordinator can take over.",
    scenes: [
      {
        steps: {
          crashed: 'Both participants have voted yes, and the coordinator crashes.',
          inquired:
            'The participants time out and ask each other. Neither knows the decision, so both keep their locks.',
          restarted: 'The coordinator restarts, and finds no commit record in its log.',
          aborted: 'It answers the next inquiries with ABORT (presumed abort), and the locks are released.',
        },
      },
    ],
  },
  '2pc-inconsistency': {
    title: '2PC, drawback 3: inconsistency',
    summary: 'COMMIT reaches one participant and not the other.',
    about:
      'The participants do not commit at the same instant. If COMMIT reaches only some, their committed data disagrees until the coordinator reaches the rest. A coordinator that had not logged its decision could never repair that.',
    scenes: [
      {
        steps: {
          cut: 'The coordinator has both votes, and the network isolates Stock B.',
          lost: 'The coordinator logs the decision and sends COMMIT. The copy for B is lost.',
          differ:
            'A has committed 97 items, while B is in doubt and still has 100. A reader of both finds 3 items missing.',
          repaired: 'The network heals, and the coordinator resends COMMIT. The total is 200 again.',
        },
      },
    ],
  },
  '2pc-fault-tolerance': {
    title: '2PC, drawback 4: poor fault tolerance',
    summary: 'One unresponsive participant aborts the whole transaction.',
    about:
      'Consensus needs a majority, but a commit needs every participant. One that does not answer makes the coordinator wait for its timeout and abort.',
    scenes: [
      {
        steps: {
          down: 'Stock B crashes.',
          voted: 'Stock A prepares, locks its row and votes yes.',
          resent: 'B does not vote. The coordinator resends PREPARE, in case the outage is short.',
          aborted: 'The vote timeout expires, and the coordinator aborts.',
          released: 'A undoes its work. It held its lock for the whole timeout.',
        },
      },
    ],
  },
  '3pc-split': {
    title: 'The 3PC split',
    summary: 'Under a network partition, one side commits and the other aborts.',
    about:
      'Three-phase commit avoids blocking by treating an unresponsive node as dead. Under a partition both sides do so, and can decide differently. If only a majority may decide, 3PC stays consistent, but blocks again.',
    scenes: [
      {
        title: 'Survivors decide',
        steps: {
          cut: 'Both participants have voted yes, and the network isolates Stock B.',
          precommitted: 'PRECOMMIT reaches only A.',
          committed: 'The coordinator presumes B dead, and A commits.',
          aborted: 'B presumes the others dead. It was never precommitted, so it aborts: 3 items are lost.',
        },
      },
      {
        title: 'A majority decides',
        steps: {
          cut: 'The same partition.',
          precommitted: 'PRECOMMIT reaches only A, which is no majority of the two participants.',
          waits: 'B cannot reach a majority either. Both keep their locks, as in 2PC.',
          agreed: 'The network heals, and both commit.',
        },
      },
    ],
  },
  '3pc-late-abort': {
    title: '3PC and a delayed ABORT',
    summary: 'A participant times out and commits while ABORT is on its way.',
    about:
      'In textbook 3PC both sides have timeouts: a coordinator that lacks an acknowledgement aborts, and a precommitted participant that hears nothing commits. One delayed message is enough to make them disagree.',
    scenes: [
      {
        steps: {
          cut: 'Both participants have voted yes, and the network isolates Stock B.',
          precommitted: 'PRECOMMIT reaches only A, which acknowledges it.',
          delayed:
            'The coordinator times out waiting for B, and aborts. Its ABORT to A is delayed in the network.',
          committed: 'A times out too. It is precommitted, so it commits a transaction that was aborted.',
        },
      },
    ],
  },

  cap: {
    title: 'CP against AP',
    summary: 'Under a partition, one data set refuses requests and the other answers with stale data.',
    about:
      'Three servers count visitors, and a partition isolates n3. It cannot know what the others have done, so it must refuse its clients (consistency) or answer from its own state (availability). Choose CP for a balance, and AP for a visitor count.',
    scenes: [
      {
        title: 'CP: Raft',
        steps: {
          cut: 'All servers have counted one visitor. The network isolates n3.',
          majority: 'n1 and n2 are a majority, and commit a second visitor.',
          write: 'n3 has no majority, and refuses a write.',
          read: 'It refuses a linearizable read too, instead of answering 1.',
          healed:
            'The network heals, and n3 catches up. Two visitors were accepted, and no answer was stale.',
        },
      },
      {
        title: 'AP: a CRDT counter',
        steps: {
          cut: 'All servers have counted one visitor. The network isolates n3.',
          majority: 'n1 counts a second visitor on its own disk, and then sends the delta to the others.',
          write: 'n3 counts a third visitor, although it reaches no other server.',
          read: 'It answers a read with 2. The true count is 3.',
          healed:
            'The network heals, and the servers exchange deltas. All converge to 3, and no visitor is lost.',
        },
      },
    ],
  },
  'lock-fencing': {
    title: 'A paused lock holder',
    summary: 'A lease cannot stop a paused process. A fencing token can.',
    about:
      'A lock is a lease, so that a crashed holder causes no deadlock. A holder that pauses for longer than its lease still believes that it holds the lock. Each grant therefore has a higher token, and the storage rejects tokens below the highest that it has accepted.',
    scenes: [
      {
        title: 'Storage ignores tokens',
        steps: {
          granted: 'Client A gets the lock with token 1, and checks that its lease is valid.',
          paused: 'A pauses before its write, as in a long garbage collection.',
          expired: "A's lease expires, and Client B gets the lock with token 2.",
          written: 'B writes `b` and releases the lock.',
          resumed: 'A resumes where it was, and sends its write.',
          outcome: "The storage accepts it, and B's write is lost.",
        },
      },
      {
        title: 'Storage checks tokens',
        steps: {
          granted: 'Client A gets the lock with token 1, and checks that its lease is valid.',
          paused: 'A pauses before its write, as in a long garbage collection.',
          expired: "A's lease expires, and Client B gets the lock with token 2.",
          written: 'B writes `b`. The storage records token 2.',
          resumed: 'A resumes where it was, and sends its write.',
          outcome: 'Token 1 is below 2, so the storage rejects the write.',
        },
      },
    ],
  },
  'snowflake-clock': {
    title: 'A snowflake clock that goes back',
    summary: 'A generator that trusts the wall clock repeats its ids.',
    about:
      "A snowflake id consists of a time, a worker id and a sequence number, shown here as time·worker·sequence. If the clock is set back, the same times occur again. fenbu's generator keeps a logical time that never goes back.",
    scenes: [
      {
        title: 'Time from the wall clock',
        steps: {
          first: 'The application inserts a row with a new id.',
          back: 'Its clock is set back by 60 ms, as a time server may do.',
          repeated: 'The clock shows 5020 again, and the generator repeats the first id.',
          duplicate: 'The database already has this primary key.',
        },
      },
      {
        title: 'fenbu/id',
        steps: {
          first: 'The application inserts a row with a new id.',
          back: 'Its clock is set back by 60 ms.',
          continued: 'The generator stays at time 5050 and increments the sequence.',
          further: 'The clock is set back by another 1.2 s.',
          refused: 'Ids may run at most 1 s ahead of the clock, so next() throws ID_CLOCK_BEHIND.',
          resumed: 'The clock is less than 1 s behind again, and ids resume. None was repeated.',
        },
      },
    ],
  },
}
