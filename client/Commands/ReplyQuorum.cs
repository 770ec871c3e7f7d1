using System.Text.Json.Nodes;
using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>Adds the members that every answer's JSON has: how and where the replicas agreed on it.</summary>
internal static class Agreement
{
    public static JsonObject AddTo(JsonObject json, View view, SequenceNumber sequence, ReplicaSet replicas)
    {
        json["view"] = view.Number;
        json["sequence"] = sequence.Value;
        json["replicas"] = new JsonArray([.. replicas.ToIndexes().Select(static index => JsonValue.Create(index))]);
        return json;
    }

    /// <summary>Says the same to people.</summary>
    public static string Describe(View view, SequenceNumber sequence, ReplicaSet replicas) =>
        $"sequence {sequence.Value}, view {view.Number}, agreed by replicas {string.Join(", ", replicas.ToIndexes())}";
}
