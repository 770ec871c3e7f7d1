using Microsoft.Win32.SafeHandles;

namespace OrleansPbft.Storage;

/// <summary>
/// A job that the console delegates to the silo's executable, because only that executable has the application's code.
/// The console saves the task in a directory, and passes the directory in the environment variable
/// <see cref="Variable"/>. The executable then runs the task instead of starting a silo.
/// </summary>
/// <param name="IsRecovery">
/// True to rebuild the state from the backup file and journals in <c>Sources</c>, and write it to
/// <see cref="StateFile"/>. False to check only that the executable's code can read the backup file.
/// </param>
internal sealed record OfflineTask(RecoverySources Sources, bool IsRecovery)
{
    public const string Variable = "PBFT_OFFLINE_TASK";

    /// <summary>The recovered state, in the format of a backup.</summary>
    public const string StateFile = "state.pbft";

    public const string RehearsalFolder = "rehearsal";

    private const string ProgressFile = "progress";

    /// <summary>
    /// If the task imports exported data into a new cluster, the path of the JSON Lines file with that data. The task's
    /// directory then contains the cluster file of the new cluster.
    /// </summary>
    public string? Import { get; init; }

    /// <summary>True if the imported values may lack fields, which then take their default values.</summary>
    public bool AllowsDefaults { get; init; }

    /// <summary>True if the imported lines may have data that the classes remove.</summary>
    public bool AllowsRemovals { get; init; }

    public string[]? PastChoices { get; init; }

    /// <summary>For an import, the member of each founder's silo, by the id of its client key.</summary>
    public Dictionary<string, string>? NewSilos { get; init; }

    /// <summary>The ids of the old silos' keys that the founders of an import have named; null without that option.</summary>
    public string[]? OldSilos { get; init; }

    /// <summary>The domain of the imported names that show none.</summary>
    public string? DefaultDomain { get; init; }

    /// <summary>The founders' decisions about the keys that the imported lines list.</summary>
    public KeyInheritance? Inheritance { get; init; }

    /// <summary>True to read no data, and only report the program of the services that the executable selects.</summary>
    public bool OnlyIdentifies { get; init; }

    /// <summary>True to read no data, and only describe the program's grains in <see cref="OfflineResult.OpenApi"/>.</summary>
    public bool DescribesGrains { get; init; }

    /// <summary>If the task is to serve the <see cref="RehearsalFolder"/>, the address to listen at.</summary>
    public string? RehearsalUrl { get; init; }

    public static OfflineTask Load(string directory) =>
        JsonSerializer.Deserialize(
            InputFile.ReadOwnBytes(Path.Combine(directory, "task.json")),
            OfflineJson.Default.OfflineTask
        )!;

    /// <summary>Publishes a line of <see cref="OfflineProgress"/> to the console, which polls it.</summary>
    public static void WriteProgress(string directory, string line)
    {
        using var file = OpenProgress(directory, FileMode.Create);
        RandomAccess.Write(file, Encoding.UTF8.GetBytes(line), fileOffset: 0);
    }

    /// <summary>Reads the newest line of progress; empty before the first line, and while a line is being replaced.</summary>
    public static string ReadProgress(string directory)
    {
        using var file = OpenProgress(directory, FileMode.OpenOrCreate);
        Span<byte> line = stackalloc byte[256];
        return Encoding.UTF8.GetString(line[..RandomAccess.Read(file, line, fileOffset: 0)]);
    }

    public void Save(string directory) =>
        File.WriteAllBytes(
            Path.Combine(directory, "task.json"),
            JsonSerializer.SerializeToUtf8Bytes(this, OfflineJson.Default.OfflineTask)
        );

    private static SafeFileHandle OpenProgress(string directory, FileMode mode) =>
        File.OpenHandle(Path.Combine(directory, ProgressFile), mode, FileAccess.ReadWrite, FileShare.ReadWrite);
}

/// <summary>The result that the silo's executable writes for an <see cref="OfflineTask"/>.</summary>
/// <param name="Program">The settings that identify the executable's replicated code.</param>
/// <param name="Problems">The reasons why the task failed. Empty on success.</param>
internal sealed record OfflineResult(Dictionary<string, string> Program, string[] Report, string[] Problems)
{
    /// <summary>After a recovery, the result of <see cref="OutgoingWork.FindLost"/>.</summary>
    public JsonObject[]? LostRequests { get; init; }

    /// <summary>After a recovery, the result of <see cref="RevivedKeys.FindChanged"/>.</summary>
    public string[]? LostRoleChanges { get; init; }

    /// <summary>After the check of a build, what that build removes.</summary>
    public Removal[]? Removals { get; init; }

    /// <summary>After the check of a build, its <see cref="UpgradePreview.Pasts"/>.</summary>
    public Dictionary<string, bool>? Pasts { get; init; }

    /// <summary>After an import, the result of <see cref="KeyInheritance.Apply"/>.</summary>
    public EarlierKey[]? EarlierKeys { get; init; }

    public string? OpenApi { get; init; }

    /// <summary>The address of a rehearsal, which keeps running after it has written its result.</summary>
    public string? Endpoint { get; init; }

    /// <summary>Reads the answer; null if there is none.</summary>
    public static OfflineResult? Load(string directory)
    {
        var path = Path.Combine(directory, "result.json");
        return File.Exists(path)
            ? JsonSerializer.Deserialize(InputFile.ReadOwnBytes(path), OfflineJson.Default.OfflineResult)
            : null;
    }

    public void Save(string directory) =>
        FileSync.ReplacePublic(Path.Combine(directory, "result.json"), file =>
            JsonSerializer.Serialize(file, this, OfflineJson.Default.OfflineResult)
        );
}

[JsonSerializable(typeof(OfflineTask))]
[JsonSerializable(typeof(OfflineResult))]
internal sealed partial class OfflineJson : JsonSerializerContext;
