using System.Runtime.Versioning;
using System.Security.AccessControl;
using System.Security.Principal;

namespace OrleansPbft.Security;

/// <summary>Creates files and directories that only this user and the machine's administrators can access.</summary>
/// <remarks>
/// The rights are set at creation. If they were set afterwards, another user could open the file in between. On Windows
/// nothing is inherited from the parent, because all users can read most directories outside of a user's profile.
/// </remarks>
internal static class PrivateFiles
{
    public const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>Creates a new file, and opens it for reading and writing.</summary>
    /// <exception cref="IOException">The file exists, or cannot be created.</exception>
    public static FileStream Create(string path, FileOptions flags = FileOptions.None, FileShare share = FileShare.Read)
    {
        var options = new FileStreamOptions
        {
            Access = FileAccess.ReadWrite,
            Options = flags,
            Share = share,
        };
        if (OperatingSystem.IsWindows())
            CreateWindowsFile(path);
        else
            (options.Mode, options.UnixCreateMode) = (FileMode.CreateNew, OwnerOnly);
        return new(path, options);
    }

    /// <summary>
    /// Creates an empty file unless it exists, for code that would create it with the default rights. An existing file
    /// keeps its rights.
    /// </summary>
    /// <returns><paramref name="path"/>.</returns>
    public static string CreateIfMissing(string path)
    {
        try
        {
            if (!File.Exists(path))
                Create(path, share: FileShare.ReadWrite | FileShare.Delete).Dispose();
        }
        catch (IOException) when (File.Exists(path))
        {
            // Another process was first.
        }

        return path;
    }

    /// <summary>Creates a directory and its missing parents. An existing directory keeps its rights.</summary>
    public static DirectoryInfo CreateDirectory(string path) =>
        OperatingSystem.IsWindows()
            ? CreateWindowsDirectory(path)
            : Directory.CreateDirectory(path, OwnerOnly | UnixFileMode.UserExecute);

    /// <remarks>The caller opens the file again, because the stream of this call does not know its name.</remarks>
    [SupportedOSPlatform("windows")]
    private static void CreateWindowsFile(string path)
    {
        var rights = CreateAccessList<FileSecurity>(InheritanceFlags.None);
        new FileInfo(path)
            .Create(FileMode.CreateNew, FileSystemRights.Write, FileShare.None, bufferSize: 1, FileOptions.None, rights)
            .Dispose();
    }

    [SupportedOSPlatform("windows")]
    private static DirectoryInfo CreateWindowsDirectory(string path) =>
        CreateAccessList<DirectorySecurity>(InheritanceFlags.ContainerInherit | InheritanceFlags.ObjectInherit)
            .CreateDirectory(path);

    [SupportedOSPlatform("windows")]
    private static T CreateAccessList<T>(InheritanceFlags inheritance)
        where T : FileSystemSecurity, new()
    {
        using var identity = WindowsIdentity.GetCurrent();
        SecurityIdentifier[] accounts =
        [
            identity.User!,
            new(WellKnownSidType.LocalSystemSid, domainSid: null),
            new(WellKnownSidType.BuiltinAdministratorsSid, domainSid: null),
        ];
        var list = new T();
        list.SetAccessRuleProtection(isProtected: true, preserveInheritance: false);
        foreach (var account in accounts)
            list.AddAccessRule(
                new(account, FileSystemRights.FullControl, inheritance, PropagationFlags.None, AccessControlType.Allow)
            );
        return list;
    }
}
