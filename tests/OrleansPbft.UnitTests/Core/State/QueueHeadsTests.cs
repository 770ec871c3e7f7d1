namespace OrleansPbft.Core.Tests;

/// <summary>Looking at the head of a queue again does not ask the storage.</summary>
public sealed class QueueHeadsTests
{
    private static readonly KeyRange Queue = KeyRange.OfPrefix("q/"u8);

    private readonly Row[] _rows =
    [
        .. Enumerable.Range(10, 50).Select(static i => new Row(Make.Bytes($"q/{i}"), 1, "v"u8)),
    ];
    private readonly QueueHeads _heads;
    private int _scans;

    public QueueHeadsTests() =>
        _heads = new(
            (keys, _) =>
            {
                _scans++;
                return _rows.Where(row => keys.Contains(row.KeySpan));
            }
        );

    [Fact]
    public void A_queue_is_drained_with_few_scans()
    {
        foreach (var row in _rows)
            Assert.True(
                row.IsSameAs(_heads.Scan(Queue.AtLeast(row.Key.ToArray()), Queue.To, isDescending: false).First())
            );

        Assert.Equal(4, _scans);
    }

    [Fact]
    public void Only_a_key_between_the_known_rows_is_known_to_be_absent()
    {
        for (var i = 0; i < 2; i++)
            Assert.Equal(_rows.Length, _heads.Scan(Queue, Queue.To, isDescending: false).Count());

        Assert.Equal(
            [true, false, false, false],
            [_heads.Lacks("q/105"u8), _heads.Lacks("q/11"u8), _heads.Lacks("q/505"u8), _heads.Lacks("r/1"u8)]
        );
    }
}
