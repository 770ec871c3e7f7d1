using System.Text.Json;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Compares the states that another version of the grains has stored with the classes of this one (ADR 0039).
/// </summary>
internal static class StoredStateCheck
{
    /// <summary>Reads and writes every stored state with these classes, without changing it.</summary>
    /// <returns>For each grain type that would lose something, a sentence about its first such grain.</returns>
    public static IReadOnlyList<string> FindLosses(GrainClasses classes, StateTree saved)
    {
        var service = new ReplicatedGrainService(classes);
        if (!service.Restore(saved.Fork()))
            return ["The saved state is not one of replicated grains."];
        using var culture = CommonCulture.Enter();
        var losses = new SortedDictionary<string, string>(StringComparer.Ordinal);
        // The others are the service's own entries.
        foreach (var (path, json) in service.Values.RangeJson("").Where(static one => !one.Key.StartsWith('~')))
        {
            var name = path[..path.IndexOf('/', StringComparison.Ordinal)];
            if (!losses.ContainsKey(name) && FindLoss(classes.Find(name), name, json) is { } loss)
                losses.Add(name, $"{path}: {loss}");
        }

        foreach (var reminder in new Reminders(service.Values).All.Where(one => classes.Find(one.Grain) is null))
        {
            losses.TryAdd(
                reminder.Grain,
                $"{reminder.Grain}/{reminder.Key} has the reminder {reminder.Name}, but {IsGone(reminder.Grain)}"
            );
        }

        return [.. losses.Values];
    }

    private static string IsGone(string grain) =>
        $"there is no grain {grain} any more. If its interface was renamed, give that [Alias(\"{grain}\")].";

    private static string? FindLoss(GrainClass? grain, string name, ReadOnlyMemory<byte> json)
    {
        const string Remedy =
            "Keep each stored property with its type and each stored enum value. Give a renamed property [JsonPropertyName] with its old name, "
            + "a renamed enum value [JsonStringEnumMemberName], and a new constructor parameter a default.";
        if (grain is null)
            return IsGone(name);
        if (grain.StateType is not { } type)
            return "it has a state, but its class no longer derives from ReplicatedGrain<TState>.";
        try
        {
            var rewritten = JsonSerializer.SerializeToElement(
                JsonSerializer.Deserialize(json.Span, type, ServiceJson.Stored),
                type,
                ServiceJson.Stored
            );
            return FindMissing(JsonElement.Parse(json.Span), rewritten) is { } path
                ? $"the stored value of ${path} would be lost or changed. {Remedy}"
                : null;
        }
        // Constructors and setters may throw anything.
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            return $"its state cannot be read. {failure.Message.TrimEnd('.')}. {Remedy}";
        }
    }

    /// <summary>
    /// Gets the path of the first value in <paramref name="stored"/> that <paramref name="rewritten"/> does not have.
    /// New members do not matter.
    /// </summary>
    private static string? FindMissing(JsonElement stored, JsonElement rewritten)
    {
        switch (stored.ValueKind, rewritten.ValueKind)
        {
            case (JsonValueKind.Object, JsonValueKind.Object):
                var members = rewritten
                    .EnumerateObject()
                    .ToDictionary(static one => one.Name, static one => one.Value, StringComparer.Ordinal);
                return stored
                    .EnumerateObject()
                    .Select(one =>
                        FindMissing(one.Value, members.GetValueOrDefault(one.Name)) is { } path
                            ? $".{one.Name}{path}"
                            : null
                    )
                    .FirstOrDefault(static path => path is not null);
            case (JsonValueKind.Array, JsonValueKind.Array) when stored.GetArrayLength() == rewritten.GetArrayLength():
                return
                    stored
                        .EnumerateArray()
                        .Zip(rewritten.EnumerateArray(), FindMissing)
                        .FirstOrDefault(static path => path is not null)
                        is { } inner
                    ? $"[]{inner}"
                    : null;
            default:
                return stored.ValueKind == rewritten.ValueKind && JsonElement.DeepEquals(stored, rewritten) ? null : "";
        }
    }
}
