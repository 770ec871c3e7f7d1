using System.Runtime.Versioning;
using System.Security.AccessControl;
using System.Security.Principal;

namespace OrleansPbft.Security.Tests;

/// <summary>The rights and the sharing of files, which differ between Windows and other systems.</summary>
public sealed class FileTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pbft-files-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void An_operation_is_repeated_while_its_file_is_in_use_and_not_after_another_error()
    {
        var attempts = 0;
        void Fail() =>
            throw (++attempts < 3 ? new IOException("", FileSharing.Violation) : new FileNotFoundException());

        Assert.Throws<FileNotFoundException>(() => FileSharing.Retry(Fail));

        Assert.Equal(3, attempts);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public void A_file_that_stays_in_use_is_reported()
    {
        static void Fail() => throw new IOException("in use", FileSharing.Violation);

        Assert.Equal("in use", Assert.Throws<IOException>(static () => FileSharing.Retry(Fail)).Message);
    }

    [Fact]
    public void A_file_is_replaced_once_its_reader_has_closed_it()
    {
        var (path, next) = (PathOf("file"), PathOf("next"));
        File.WriteAllText(path, "old");
        File.WriteAllText(next, "new");
        var reader = File.OpenRead(path);

        FileSharing.Retry(() =>
        {
            using (reader)
                File.Move(next, path, overwrite: true);
        });

        Assert.Equal("new", File.ReadAllText(path));
    }

    [Fact]
    public void A_directory_that_cannot_be_opened_does_not_count_as_flushed()
    {
        FileSync.FlushDirectory(_directory.FullName);

        Assert.ThrowsAny<IOException>(() => FileSync.FlushDirectory(PathOf("missing")));
    }

    [Fact]
    public void Private_files_and_directories_admit_no_other_user()
    {
        using var file = PrivateFiles.Create(PathOf("file"));
        var directory = PrivateFiles.CreateDirectory(PathOf("directory"));

        Assert.Equal(PathOf("file"), file.Name);
        if (OperatingSystem.IsWindows())
        {
            AssertPrivate(file.GetAccessControl());
            AssertPrivate(directory.GetAccessControl());
        }
        else
        {
            Assert.Equal("600", Convert.ToString((int)File.GetUnixFileMode(file.Name), toBase: 8));
            Assert.Equal("700", Convert.ToString((int)directory.UnixFileMode, toBase: 8));
        }
    }

    [SupportedOSPlatform("windows")]
    private static void AssertPrivate(FileSystemSecurity rights)
    {
        using var identity = WindowsIdentity.GetCurrent();
        string[] allowed = [identity.User!.Value, "S-1-5-18", "S-1-5-32-544"]; // with SYSTEM and the administrators
        var rules = rights.GetAccessRules(includeExplicit: true, includeInherited: true, typeof(SecurityIdentifier));

        Assert.True(rights.AreAccessRulesProtected);
        foreach (var rule in rules.Cast<AuthorizationRule>())
            Assert.Contains(rule.IdentityReference.Value, allowed);
    }

    private string PathOf(string name) => Path.Combine(_directory.FullName, name);
}
