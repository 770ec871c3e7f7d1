namespace OrleansPbft.Server;

/// <summary>Decides where a local cluster keeps its data. Memory is never a default.</summary>
internal static class LocalStorage
{
    /// <summary>The directory that <see cref="PbftHost"/> uses, if no setting names one.</summary>
    public const string DefaultDirectory = "pbft-data";

    public static void RequireChoice(OptionsBuilder<PbftOptions> options) =>
        options
            .PostConfigure(static options =>
            {
                // Such a task has its own storage, and must leave no keys in the directory in which the console runs.
                if (Environment.GetEnvironmentVariable(OfflineTask.Variable) is { Length: > 0 })
                    options.JournalDirectory = PbftOptions.InMemory;
            })
            .Validate(
                static options => options.HasChosenStorage,
                "JournalDirectory must say where the local cluster keeps its data. Write "
                    + $"AddPbftLocalCluster(pbft => pbft.JournalDirectory = \"{DefaultDirectory}\"), or PbftOptions.InMemory "
                    + "in place of the path if the data may end with the process."
            );

    public static void UseDefault(PbftOptions options)
    {
        if (!options.HasChosenStorage)
            options.JournalDirectory = DefaultDirectory;
    }

    /// <summary>The last sentence of each error about data that does not fit this build or its settings.</summary>
    public static string HowToStartEmpty(string directory) =>
        $"To start empty, move {Path.GetFullPath(directory)} away, or set Pbft:JournalDirectory to another directory or to {PbftOptions.InMemory}. "
        + "Outside Development, a new cluster needs --new-cluster.";
}
