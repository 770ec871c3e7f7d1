using System.Collections.Immutable;
using System.Security.Cryptography;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Storage;

namespace OrleansPbft.Server;

/// <summary>
/// Manages the keys of a local cluster that keeps its state in journals on disk. The first start creates the keys, and
/// later starts read them.
/// </summary>
internal static class LocalKeys
{
    private const string Folder = ConfigFolder.LocalKeys;
    private const string RoleAuthorityFile = "role-authority.txt";

    /// <summary>Makes a local cluster. With journals it has the same keys at every start, and so the same id.</summary>
    /// <param name="keys">The replicas' keys; null to load them from the journal directory, or to create them.</param>
    public static EpochContext CreateCluster(PbftOptions settings, ImmutableArray<KeyPair>? keys = null)
    {
        var options = settings.ToProtocolOptions();
        var roleAuthority = RoleAuthorityList.Parse(settings.RoleAuthority);
        keys ??= settings.HasJournals
            ? LoadOrCreate(settings.JournalDirectory, settings.Replicas, roleAuthority)
            : [.. Enumerable.Range(0, settings.Replicas).Select(static _ => KeyPair.Create())];
        var origin = settings.HasJournals
            ? JournalAccessException.Guard(settings.JournalDirectory, () =>
                LocalOrigin.Load(new DirectoryStorage(settings.JournalDirectory))
            )
            : null;
        return EpochContext.CreateLocal(
            options,
            ILedger.AddTo(settings.Service, options),
            keys.Value,
            roleAuthority,
            origin
        );
    }

    /// <summary>Reads the keys of n replicas, or makes them if there are none.</summary>
    /// <exception cref="JournalMismatchException">
    /// The keys belong to a cluster of another size or role authority, or are missing although there are journals.
    /// </exception>
    /// <exception cref="JournalAccessException">
    /// A key cannot be read or written, its file holds no key, or others than its owner can open it.
    /// </exception>
    public static ImmutableArray<KeyPair> LoadOrCreate(
        string journalDirectory,
        int replicas,
        RoleAuthorityList roleAuthority
    )
    {
        try
        {
            return LoadOrCreateAll(journalDirectory, replicas, roleAuthority);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new JournalAccessException(journalDirectory, failure);
        }
    }

    /// <summary>
    /// Reads the key of the silo's own client, or makes it. The keys of the replicas must be there already.
    /// </summary>
    public static KeyPair LoadOrCreateClient(string journalDirectory) =>
        KeyFile.LoadOrCreate(Path.Combine(journalDirectory, Folder, "client.pem"));

    private static ImmutableArray<KeyPair> LoadOrCreateAll(
        string journalDirectory,
        int replicas,
        RoleAuthorityList roleAuthority
    )
    {
        var folder = Path.Combine(journalDirectory, Folder);
        if (!Directory.Exists(folder))
        {
            if (Enumerable.Range(0, replicas).Any(replica => HasJournal(journalDirectory, replica)))
            {
                throw new JournalMismatchException(
                    $"{journalDirectory} has journals, but their keys in {folder} are missing. Put that folder back. Nothing was changed."
                );
            }

            Create(folder, replicas, roleAuthority);
        }

        var found = Directory.GetFiles(folder, "replica-*.pem").Length;
        if (found != replicas)
        {
            throw new JournalMismatchException(
                $"{folder} has the keys of {found} replicas, but Replicas is {replicas}. The size of a cluster cannot change. Set Replicas back. "
                    + LocalStorage.HowToStartEmpty(journalDirectory)
            );
        }

        if (RestoredJournals.IsUnused(journalDirectory)) // its first start compares all settings with the backup
            SaveRoleAuthority(folder, roleAuthority);
        RequireRoleAuthority(folder, roleAuthority);
        return [.. Enumerable.Range(0, replicas).Select(i => KeyFile.Load(PathOf(folder, i)))];
    }

    /// <summary>
    /// Throws if the role authority has changed since the first start. The authority is hashed into the cluster's id,
    /// so the journals would detect the change too. But their error could not name the original value.
    /// </summary>
    private static void RequireRoleAuthority(string folder, RoleAuthorityList roleAuthority)
    {
        var path = Path.Combine(folder, RoleAuthorityFile);
        var original = File.Exists(path) ? InputFile.ReadText(path, TextKind.Settings).Trim() : "";
        if (roleAuthority.Matches(original))
            return;
        throw new JournalMismatchException(
            $"The cluster in {Path.GetDirectoryName(folder)} was founded with RoleAuthority '{original}', but Pbft:RoleAuthority is now '{roleAuthority}'. "
                + $"It cannot change, so set it back. Nothing was changed. {LocalStorage.HowToStartEmpty(Path.GetDirectoryName(folder)!)}"
        );
    }

    private static void SaveRoleAuthority(string folder, RoleAuthorityList roleAuthority)
    {
        var path = Path.Combine(folder, RoleAuthorityFile);
        File.WriteAllText(path, roleAuthority + "\n");
        using var file = File.OpenHandle(path, access: FileAccess.Write);
        FileSync.Flush(file, path);
    }

    private static bool HasJournal(string journalDirectory, int replica)
    {
        var path = ConfigFolder.JournalOf(journalDirectory, replica);
        return Directory.Exists(path) && Directory.EnumerateFiles(path, "*.segment").Any();
    }

    /// <summary>Creates all keys atomically, in a temporary folder that is renamed when it is complete.</summary>
    private static void Create(string folder, int replicas, RoleAuthorityList roleAuthority)
    {
        var unfinished = folder + ".new";
        if (Directory.Exists(unfinished))
            Directory.Delete(unfinished, recursive: true);
        new DirectoryStorage(Path.GetDirectoryName(folder)!).MakeDirectory();
        PrivateFiles.CreateDirectory(unfinished);
        for (var i = 0; i < replicas; i++)
        {
            using var key = KeyPair.Create();
            KeyFile.Save(PathOf(unfinished, i), key);
        }

        if (!roleAuthority.IsEmpty)
            SaveRoleAuthority(unfinished, roleAuthority);
        for (var i = 0; i < replicas; i++)
            new BootstrapMarker(ConfigFolder.JournalOf(Path.GetDirectoryName(folder)!, i)).Create();
        new DirectoryStorage(unfinished).FlushDirectory(); // the keys must be on disk before any journal is
        FileSharing.MoveDirectory(unfinished, folder);
        new DirectoryStorage(Path.GetDirectoryName(folder)!).FlushDirectory();
    }

    private static string PathOf(string folder, int replica) => ConfigFolder.ReplicaKeyIn(folder, replica);
}
