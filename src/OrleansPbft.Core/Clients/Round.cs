namespace OrleansPbft.Core;

/// <summary>How much a backup may demand of the primary at a time, and how often (rule C-9, ADR 0036). Backups and leaders both count with this.</summary>
internal static class Round
{
    /// <summary>The most places that a round has. A small request takes one.</summary>
    public const int PlacesMax = 64;

    /// <summary>The most openings that a round holds.</summary>
    public const int OpeningsMax = PlacesMax / OpeningCost;

    /// <summary>How long a full round lasts, at least. A primary verifies what a backup passes on only about half as fast again (ADR 0019).</summary>
    public static readonly TimeSpan Shortest = TimeSpan.FromMilliseconds(250);

    /// <summary>What an opening costs. Many together would end new sessions before their clients can use them.</summary>
    private const int OpeningCost = 12;

    /// <summary>How many places a round has. All that it holds fits into one batch.</summary>
    public static int Places(ProtocolOptions options) =>
        Math.Clamp((options.BatchBytesMax - BatchEncoding.HeaderBytes) / RequestQueue.TurnBytes, 1, Math.Min(PlacesMax, options.BatchMax));

    /// <summary>How many places a request takes. One that is too large has a round to itself.</summary>
    public static int PlacesOf(Request request, ProtocolOptions options) => Math.Min(CostOf(request), Places(options));

    /// <summary>What a request costs, as a number of small requests.</summary>
    public static int CostOf(Request request) =>
        Math.Clamp(((RequestQueue.BytesOf(request) - 1) / RequestQueue.TurnBytes) + 1, request.OpensSession ? OpeningCost : 1, PlacesMax);

    /// <summary>By how much a request prolongs its round, each time that it is passed on.</summary>
    public static TimeSpan TimeOf(Request request, ProtocolOptions options) =>
        (options.StatusInterval > Shortest ? options.StatusInterval : Shortest) * CostOf(request) / PlacesMax;
}
