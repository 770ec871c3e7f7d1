using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Texts that generated calls carry in each of their parts, and that nobody outside the circle may find.</summary>
internal static class StockSecrets
{
    public const string Key = "KeyOfTheSundewMarsh";
    public const string Argument = "ArgumentOfButterwort";
    public const string Result = "ResultOfPitcherPlants";
    public const string Failure = "FailureOfTheFlytrap";
    public const string User = "user-of-the-waterwheel";
    public const string CallId = "call-of-the-cobra-lily";

    private static readonly Lazy<Marker[]> Markers = new(static () =>
        [.. All!.Select(static text => new Marker(text))]
    );

    public static string[] All { get; } =
    [
        nameof(BladderwortStock),
        nameof(IStockMethods.DepositQuillwortSpores),
        Key,
        Argument,
        Result,
        Failure,
        User,
        CallId,
    ];

    public static string[] FindIn(IEnumerable<byte[]> haystacks)
    {
        string[] texts = [.. haystacks.Select(static bytes => System.Text.Encoding.Latin1.GetString(bytes))];
        return
        [
            .. from marker in Markers.Value
            where Array.Exists(texts, text => marker.FindIn(text) is not null)
            select marker.Text,
        ];
    }
}
