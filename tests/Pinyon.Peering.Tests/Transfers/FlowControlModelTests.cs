using Pinyon.Peering.Transfers;

namespace Pinyon.Peering.Tests.Transfers;

/// <summary>Runs both sides of flow control against each other, with their steps in random order.</summary>
public sealed class FlowControlModelTests
{
    private const int ConnectionWindow = 600 << 10;
    private const int MaxWindow = 1 << 20;
    private const int MaxAdmitted = 2;

    [Fact]
    public void Random_transfers_and_aborts_stay_within_memory_and_return_their_credit()
    {
        for (int seed = 0; seed < 200; seed++) Should.NotThrow(new Model(new Random(seed)).Run, $"seed {seed}");
    }

    private static void Require(bool holds, string rule)
    {
        if (!holds) throw new InvalidOperationException(rule);
    }

    private sealed class Model(Random random)
    {
        private readonly SendFlowControl _sender = new();
        private readonly ReceiveFlowControl _window = new(long.MaxValue, earlyBytes: 0);
        private readonly Queue<Action> _toReceiver = [];
        private readonly Queue<Action> _toSender = [];
        private readonly List<Transfer> _transfers = [];
        private uint _lastId;

        public void Run()
        {
            Grant(SendFlowControl.ConnectionId, _window.Open(ConnectionWindow));
            Func<bool>[] steps = [Start, Send, Admit, Consume, () => Deliver(_toReceiver), () => Deliver(_toSender)];
            do
            {
                if (random.Next(100) == 0 && _transfers.Count > 0) End(_transfers[random.Next(_transfers.Count)]);
                long unreserved = _transfers.Where(each => each.Window == 0).Sum(each => each.Flow.BufferedBytes);
                Require(unreserved <= ConnectionWindow, "Waiting transfers fit in the connection's window.");
                random.Shuffle(steps);
            }
            while (steps.Any(step => step()));

            Require(_transfers.Count == 0, "No transfer is stuck.");

            // The receiver holds back up to half a window, which opening the window again releases.
            int credit = _window.Open(ConnectionWindow);
            Require(credit < ConnectionWindow / 2, "Credit is returned in time.");
            for (int i = 0; i < 5; i++) credit += _sender.Open(++_lastId, int.MaxValue);
            Require(credit == ConnectionWindow, "No early credit is lost or created.");
        }

        private static bool Deliver(Queue<Action> frames)
        {
            if (!frames.TryDequeue(out Action? receive)) return false;
            receive();
            return true;
        }

        private bool Start()
        {
            if (_lastId == 30 || _transfers.Count > 8) return false;
            int length = random.Next(1, 1 << random.Next(14, 23));
            var transfer = new Transfer(++_lastId, length, _sender.Open(_lastId, length));
            _toReceiver.Enqueue(() =>
            {
                Require(_window.TryReceive(transfer.EarlyBytes), "Early credit stays within the window.");
                _transfers.Add(transfer);
            });
            return true;
        }

        private bool Send()
        {
            if (!_sender.TryTake(random.Next(1, 200_000), out uint id, out int bytes)) return false;
            _toReceiver.Enqueue(() =>
            {
                if (_transfers.Find(each => each.Id == id) is not { } transfer) return;
                Require(bytes > 0 && transfer.Flow.TryReceive(bytes), "Data stays within its credit.");
                int memory = Math.Max(transfer.Window, transfer.EarlyBytes);
                Require(transfer.Flow.BufferedBytes <= memory, "A transfer stays within its memory.");
            });
            return true;
        }

        // Admits the newest transfer, so that older ones keep the connection's window exhausted.
        private bool Admit()
        {
            if (_transfers.Count(each => each.Window > 0) == MaxAdmitted) return false;
            if (_transfers.FindLast(each => each.Window == 0) is not { } transfer) return false;
            transfer.Window = random.Next(SendFlowControl.MaxEarlyBytes, MaxWindow);
            Grant(SendFlowControl.ConnectionId, _window.Consume(transfer.EarlyBytes));
            Grant(transfer.Id, transfer.Flow.Open(transfer.Window));
            return true;
        }

        private bool Consume()
        {
            Transfer[] readable = [.. _transfers.Where(each => each.IsReadable)];
            if (readable.Length == 0) return false;
            Transfer transfer = readable[random.Next(readable.Length)];
            int bytes = (int)Math.Min(random.Next(1, 300_000), transfer.Flow.BufferedBytes);
            Grant(transfer.Id, transfer.Flow.Consume(bytes, random.Next(SendFlowControl.MaxEarlyBytes, MaxWindow)));
            if (transfer.Flow is { IsComplete: true, BufferedBytes: 0 }) End(transfer);
            return true;
        }

        private void End(Transfer transfer)
        {
            _transfers.Remove(transfer);
            if (transfer.Window == 0) Grant(SendFlowControl.ConnectionId, _window.Consume(transfer.EarlyBytes));
            _toSender.Enqueue(() => _sender.Close(transfer.Id));
        }

        private void Grant(uint id, int credit)
        {
            if (credit != 0) _toSender.Enqueue(() => _sender.AddCredit(id, checked((uint)credit)));
        }
    }

    private sealed class Transfer(uint id, int length, int earlyBytes)
    {
        public uint Id => id;

        public int EarlyBytes { get; } = earlyBytes;

        public ReceiveFlowControl Flow { get; } = new(length, earlyBytes);

        /// <summary>The reserved memory, or zero while the transfer waits for it.</summary>
        public int Window { get; set; }

        /// <summary>Like the real consumer, this one waits for 64 KB at a time.</summary>
        public bool IsReadable => Window > 0 && (Flow.IsComplete || Flow.BufferedBytes >= 64 << 10);
    }
}
