using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Storage;

namespace OrleansPbft.Tests;

/// <summary>The folder of one of the <see cref="TestMembers"/>.</summary>
internal static class MemberFolder
{
    /// <summary>
    /// Creates the member's configuration folder below <paramref name="parent"/>, and returns its path.
    /// </summary>
    public static string Make(DirectoryInfo parent, ClusterFile file, string member)
    {
        var folder = parent.CreateSubdirectory(member).FullName;
        file.Save(Path.Combine(folder, ConfigFolder.Cluster));
        File.WriteAllText(
            Path.Combine(folder, ConfigFolder.Member),
            TestMembers.FileOf(member, file.Current.Find(member)?.Address).ToJson()
        );
        KeyFile.Save(Path.Combine(folder, ConfigFolder.IdentityKey), TestMembers.Key($"{member}/identity"));
        KeyFile.Save(Path.Combine(folder, ConfigFolder.ClientKey), TestMembers.Key($"{member}/client"));
        MemberDirectory.Create(
            new DirectoryStorage(Path.Combine(folder, ConfigFolder.Journals)),
            TestMembers.Key($"{member}/voting")
        );
        return folder;
    }
}
