namespace OrleansPbft.ClientConsole.Demos;

/// <summary>
/// In the demo of the Byzantine generals, what one loyal general (a client) heard from each replica, and whether the
/// general decided to attack or to retreat.
/// </summary>
/// <param name="Decision">The decision that it accepted; null if there was none.</param>
/// <param name="Heard">Each replica's reply to its read of the decision; null if there was none.</param>
internal sealed record LoyalGeneral(int General, string Order, string? Decision, IReadOnlyList<string?> Heard)
{
    public const string Attack = "attack";
    public const string Retreat = "retreat";

    public static string OrderOf(int general) => general % 2 == 0 ? Attack : Retreat;

    /// <summary>Describes each loyal general in a line. The traitors' answers are marked.</summary>
    public static IEnumerable<string> Describe(IEnumerable<LoyalGeneral> loyal, IReadOnlySet<int> traitors) =>
        loyal.Select(general =>
        {
            var heard = general.Heard.Select(
                (said, id) => $"{id}{(traitors.Contains(id) ? "!" : "")}: {said ?? "nothing"}"
            );
            return $"general {general.General}   proposed {general.Order}, decides {general.Decision ?? "nothing"}, heard {string.Join(", ", heard)}";
        });

    public static object ToJson(IEnumerable<LoyalGeneral> loyal, IReadOnlySet<int> traitors) =>
        new
        {
            kind = "decisions",
            traitors = traitors.Order(),
            loyal = loyal.Select(static general => new
            {
                general.General,
                proposed = general.Order,
                decides = general.Decision,
                general.Heard,
            }),
        };

    /// <summary>True if all loyal generals made the same decision, and it is one of the two orders.</summary>
    public static bool Agree(IReadOnlyCollection<LoyalGeneral> loyal) =>
        loyal.Select(static general => general.Decision).Distinct().Count() == 1
        && loyal.First().Decision is Attack or Retreat;
}
