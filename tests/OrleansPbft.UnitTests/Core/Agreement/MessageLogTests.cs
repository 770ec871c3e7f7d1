namespace OrleansPbft.Core.Tests;

/// <summary>
/// The log keeps slots for two log windows above the stable checkpoint, and drops each slot when the stable checkpoint
/// passes it.
/// </summary>
public sealed class MessageLogTests
{
    private const int Window = 4;

    private readonly MessageLog _log = new(new(4), Window);

    [Fact]
    public void Sequence_numbers_of_this_window_and_the_next_are_admitted()
    {
        _log.Truncate(new(10));

        Assert.Equal((10, 14, 18), (_log.LowWatermark.Value, _log.HighWatermark.Value, _log.LastKept.Value));
        Assert.Equal(IgnoreReason.BelowWindow, _log.Admits(new(10)));
        Assert.Equal(IgnoreReason.None, _log.Admits(new(11)));
        Assert.Equal(IgnoreReason.None, _log.Admits(new(18)));
        Assert.Equal(IgnoreReason.AboveWindow, _log.Admits(new(19)));
    }

    [Fact]
    public void A_slot_is_found_at_its_own_number_only()
    {
        _log.At(new(3));

        Assert.NotNull(_log.Find(new(3)));
        Assert.Null(_log.Find(new(4)));
        _log.Truncate(new(3));
        Assert.Null(_log.Find(new(3)));
        Assert.Null(_log.Find(new(11))); // 11 and 3 share an index in the ring buffer
        Assert.Same(_log.At(new(11)), _log.Find(new(11)));
    }

    /// <summary>Slots are cleared at once, because they keep the buffers of their batches alive.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(4)]
    [InlineData(8)]
    [InlineData(9)]
    [InlineData(1_000_000_000_000)]
    public void Slots_behind_the_window_are_cleared_at_once(long checkpoint)
    {
        var slots = Enumerable.Range(1, 2 * Window).Select(n => _log.At(new(n))).ToArray();
        foreach (var slot in slots)
            slot.Accept(Make.PrePrepare(slot.Sequence.Value, Make.Request(1)), newView: null);

        _log.Truncate(new(checkpoint));

        for (var n = 1; n <= slots.Length; n++)
        {
            var isKept = n > checkpoint;
            Assert.Equal(
                (isKept ? n : 0L, isKept, isKept ? 1 : 0),
                (slots[n - 1].Sequence.Value, slots[n - 1].Proposal is not null, slots[n - 1].PrePrepared.Count)
            );
        }
    }

    [Fact]
    public void The_highest_open_number_rises_with_open_slots_and_with_the_window()
    {
        Assert.Equal(0, _log.HighestOpen.Value);
        _log.MarkOpen(new(5));
        _log.MarkOpen(new(3));
        Assert.Equal(5, _log.HighestOpen.Value);
        _log.Truncate(new(4));
        Assert.Equal(5, _log.HighestOpen.Value);
        _log.Truncate(new(8));
        Assert.Equal(8, _log.HighestOpen.Value);
        _log.MarkOpen(new(9));
        _log.LeaveView();
        Assert.Equal(8, _log.HighestOpen.Value);
    }

    /// <summary>Two checkpoints that share an index in the ring buffer do not share votes.</summary>
    [Fact]
    public void Checkpoint_votes_are_kept_for_every_multiple_of_k_in_two_windows()
    {
        var checkpoints = new CheckpointLog(
            new()
            {
                Cluster = new(4),
                CheckpointInterval = 2,
                LogWindow = Window,
            }
        );
        Checkpoint At(int n) => new(new(n), Make.Digest($"{n}"), new(1));

        for (var n = 2; n <= 2 * Window; n += 2)
            checkpoints.Add(At(n));
        for (var n = 2; n <= 2 * Window; n += 2)
            Assert.Equal(At(n), checkpoints.Find(new(n), new(1)));

        Assert.Null(checkpoints.Find(new(10), new(1)));
        // Checkpoints 12 and 2 share an index. The ring has five entries: for four checkpoints and the preceding
        // checkpoint.
        checkpoints.Add(At(12));
        checkpoints.Add(At(2));
        Assert.Null(checkpoints.Find(new(2), new(1)));
        Assert.Equal(At(12), checkpoints.Find(new(12), new(1)));

        checkpoints.Remove(new(1));
        Assert.Null(checkpoints.Find(new(8), new(1)));
    }

    /// <summary>A Byzantine replica signs a much later checkpoint that has the same index in the ring buffer.</summary>
    [Fact]
    public void A_certificate_is_q_checkpoints_for_one_state_whatever_others_sign()
    {
        var checkpoints = new CheckpointLog(
            new()
            {
                Cluster = new(4),
                CheckpointInterval = 2,
                LogWindow = Window,
            }
        );
        var digest = Make.Digest("state");
        foreach (var (n, sender) in new[] { (2, 3), (2, 0), (12, 1) })
            checkpoints.Add(new(new(n), digest, new(sender)));
        checkpoints.Add(new(new(2), Make.Digest("other"), new(2)));
        Assert.Null(checkpoints.FindCertificate(new(2)));

        checkpoints.Add(new(new(2), digest, new(2))); // replica 2 has repaired its state

        Assert.Equal(
            [0, 2, 3],
            checkpoints.FindCertificate(new(2))!.Checkpoints.Select(static checkpoint => checkpoint.Sender.Index)
        );
    }
}
