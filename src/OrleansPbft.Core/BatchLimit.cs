namespace OrleansPbft.Core;

/// <summary>What has ended a batch, although more requests or calls were waiting.</summary>
internal enum BatchLimit : byte
{
    None = 0,

    /// <summary>The number of requests or of grain calls, which follows from <c>MaxBatchSize</c>.</summary>
    Count,

    /// <summary>The bytes of the requests, which follow from <c>MaxBatchBytes</c>.</summary>
    Bytes,

    /// <summary>The bytes of the outcomes of grain calls, which follow from <c>MaxBatchBytes</c>.</summary>
    Outcomes,

    /// <summary>The congestion window: the links have not yet shown that they carry more.</summary>
    Window,

    /// <summary>The steps of one client's grain calls.</summary>
    Steps,

    /// <summary>The memory of the rows that the grain calls have changed.</summary>
    Memory,

    /// <summary>The time for one trial.</summary>
    Time,
}
