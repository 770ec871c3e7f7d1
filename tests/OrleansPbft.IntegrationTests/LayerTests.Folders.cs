namespace OrleansPbft.IntegrationTests;

/// <summary>Names the dependencies of each folder in the projects whose folders use each other in cycles.</summary>
public sealed partial class LayerTests
{
    /// <summary>Each line has a folder, and all folders that it uses. A dot stands for the files that are in no folder.</summary>
    private static readonly Dictionary<string, string> Dependencies = new()
    {
        ["Core"] = """
            .: Agreement Checkpoints Endorsement Execution Messages Ordering Pacemaker Primitives Quorums Requests Scheduling State State/Operations State/Rows State/Services State/Snapshots Synchronization
            Agreement: . Checkpoints Encoding Endorsement Messages Ordering Primitives Quorums Scheduling
            Checkpoints: . Messages Primitives Quorums Scheduling State/Snapshots
            Clients: . Messages Primitives Quorums State/Operations
            Encoding: . Agreement Checkpoints Endorsement Messages Primitives Quorums
            Endorsement: . Encoding Messages Primitives Quorums Scheduling State State/Operations State/Rows State/Services State/Sessions State/Snapshots State/Tables
            Execution: . Agreement Checkpoints Clients Encoding Endorsement Messages Primitives Scheduling State State/Rows State/Services State/Snapshots State/Tables
            Messages: . Agreement Checkpoints Encoding Endorsement Primitives Quorums State/Services
            Ordering: . Agreement Encoding Endorsement Messages Primitives Scheduling State
            Pacemaker: . Agreement Endorsement Messages Ordering Primitives Quorums
            Primitives:
            Quorums: . Primitives
            Requests: . Agreement Clients Endorsement Messages Ordering Primitives Quorums Scheduling Synchronization
            Scheduling: . Endorsement Messages Primitives State/Rows State/Snapshots
            State: . Endorsement Messages Primitives Quorums Scheduling State/Operations State/Rows State/Services State/Sessions State/Snapshots State/Tables
            State/Operations: . Encoding Endorsement Messages Primitives Scheduling State State/Rows State/Services State/Sessions State/Snapshots State/Tables
            State/Rows: . Encoding Primitives
            State/Services: . Messages Primitives State/Rows State/Tables
            State/Sessions: . Clients Encoding Endorsement Messages Primitives State State/Rows State/Services State/Tables
            State/Snapshots: . Checkpoints Encoding Messages Primitives State/Rows State/Tables
            State/Tables: . Checkpoints Endorsement Primitives State/Rows State/Snapshots
            Synchronization: . Agreement Checkpoints Endorsement Messages Primitives Quorums Scheduling State State/Rows State/Snapshots State/Tables
            """,
        ["Server"] = """
            .: Epochs Replicas Upgrades
            Clients: . Epochs Grains Options Replicas Routing Transport/ClientPort
            Dashboard:
            Epochs: . Clients Options OrleansCluster Replicas Upgrades
            Federation: . Clients Epochs Grains Options Replicas Routing Transport/ClientPort Transport/ReplicaLinks
            Grains: . Clients Epochs Federation OrleansCluster Replicas Routing Transport/ClientPort
            Health: . Clients Epochs Federation OrleansCluster Replicas Transport
            Hosting: . Clients Dashboard Epochs Federation Grains Health HttpApi LocalCluster Options OrleansCluster Replicas Routing Transport Transport/ClientPort Transport/ReplicaLinks
            HttpApi: . Clients Epochs Federation Grains Health Options Replicas Transport Transport/ReplicaLinks
            LocalCluster: . Epochs Options Replicas Upgrades
            Options: Transport
            OrleansCluster: . Clients Epochs Grains Replicas Routing
            Replicas: . Epochs Grains Options OrleansCluster Routing Upgrades
            Routing: . Epochs Grains OrleansCluster Replicas Transport/ClientPort
            Transport: Transport/ClientPort Transport/ReplicaLinks
            Transport/ClientPort: . Transport
            Transport/ReplicaLinks: . Transport
            Upgrades: .
            """,
    };

    public static TheoryData<string> ProjectsWithDependencies => [.. Dependencies.Keys];

    [Theory]
    [MemberData(nameof(ProjectsWithDependencies))]
    public void A_folder_uses_exactly_its_listed_folders(string project)
    {
        var listed = Dependencies[project]
            .Split('\n', StringSplitOptions.TrimEntries)
            .Select(static line => line.Split(':'))
            .ToDictionary(static line => line[0], static line => line[1].Split(' ')[1..]);
        var expected = listed.SelectMany(static folder => folder.Value.Select(used => (User: folder.Key, Used: used)));
        var folders = FoldersOfTypes(project, withSubfolders: true);

        var actual = UsesAmong(project, folders)
            .Where(use => folders[use.User] != folders[use.Used])
            .ToLookup(use => (User: folders[use.User], Used: folders[use.Used]));

        string[] differences =
        [
            .. from use in actual
            where !expected.Contains(use.Key)
            let example = use.Min()
            select $"{use.Key.User} uses {use.Key.Used}, which is not listed: {example.User} uses {example.Used}.",
            .. from use in expected
            where !actual.Contains(use)
            select $"{use.User} does not use {use.Used}. Delete it from the list.",
        ];
        Assert.True(differences.Length == 0, string.Join('\n', differences));
        Assert.Equal(listed.Keys.Order(), folders.Values.Distinct().Order());
    }
}
