using System.Text.Json;
using System.Text.Json.Serialization;

namespace OrleansPbft.Storage;

/// <summary>
/// Work that the console has a silo's program do instead of starting, because only that has the application's code. The
/// console writes this into a directory, and names the directory in <see cref="Variable"/>.
/// </summary>
/// <param name="IsRecovery">
/// True to execute the journals and write <see cref="StateFile"/>. False to check that the program can read the backup.
/// </param>
internal sealed record OfflineTask(RecoverySources Sources, bool IsRecovery)
{
    public const string Variable = "PBFT_OFFLINE_TASK";

    /// <summary>The recovered state, in the format of a backup.</summary>
    public const string StateFile = "state.pbft";

    /// <summary>How far the program is, as a line for people.</summary>
    public const string ProgressFile = "progress";

    /// <summary>To import instead, the path of the JSON Lines. The directory then has the new cluster's file.</summary>
    public string? Import { get; init; }

    public static OfflineTask Load(string directory) =>
        JsonSerializer.Deserialize(
            File.ReadAllBytes(Path.Combine(directory, "task.json")),
            OfflineJson.Default.OfflineTask
        )!;

    public void Save(string directory) =>
        File.WriteAllBytes(
            Path.Combine(directory, "task.json"),
            JsonSerializer.SerializeToUtf8Bytes(this, OfflineJson.Default.OfflineTask)
        );
}

/// <summary>What a silo's program answers to an <see cref="OfflineTask"/>.</summary>
/// <param name="Program">The settings that name the program.</param>
/// <param name="Problems">Why it cannot be done. Empty if it was.</param>
internal sealed record OfflineResult(Dictionary<string, string> Program, string[] Report, string[] Problems)
{
    /// <summary>Reads the answer; null if there is none.</summary>
    public static OfflineResult? Load(string directory)
    {
        var path = Path.Combine(directory, "result.json");
        return File.Exists(path)
            ? JsonSerializer.Deserialize(File.ReadAllBytes(path), OfflineJson.Default.OfflineResult)
            : null;
    }

    public void Save(string directory) =>
        File.WriteAllBytes(
            Path.Combine(directory, "result.json"),
            JsonSerializer.SerializeToUtf8Bytes(this, OfflineJson.Default.OfflineResult)
        );
}

[JsonSerializable(typeof(OfflineTask))]
[JsonSerializable(typeof(OfflineResult))]
internal sealed partial class OfflineJson : JsonSerializerContext;
