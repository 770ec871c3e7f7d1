namespace OrleansPbft;

/// <summary>Everything that an operation may use besides the state. It is the same on every replica.</summary>
public readonly record struct OperationContext
{
    internal OperationContext(ClientId client, Instant timestamp, SequenceNumber sequence, int position, ulong seed) =>
        (Client, Timestamp, Sequence, Position, Seed) = (client, timestamp, sequence, position, seed);

    /// <summary>Who asked.</summary>
    public ClientId Client { get; init; }

    /// <summary>The agreed time, in UTC and whole microseconds. It is later than that of every batch before it.</summary>
    public DateTimeOffset Time
    {
        get => Timestamp.ToDateTimeOffset();
        init => Timestamp = Instant.Of(value);
    }

    /// <summary>n of the batch.</summary>
    public SequenceNumber Sequence { get; init; }

    /// <summary>The operation's index in its batch, counted through all requests, from 0.</summary>
    public int Position { get; init; }

    /// <summary>64 bits that differ for every operation. A faulty primary can influence them.</summary>
    public ulong Seed { get; init; }

    /// <inheritdoc cref="Time"/>
    internal Instant Timestamp { get; init; }

    /// <summary>True if the state had reached its quota when this batch began.</summary>
    internal bool IsStateFull { get; init; }
}
