namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Creates private files in the temporary directory that end with their process, even if that is killed.</summary>
internal static class ScratchFile
{
    public static FileStream Create()
    {
        var path = Path.Combine(Path.GetTempPath(), $"pbft-{Guid.NewGuid():N}");
        if (OperatingSystem.IsWindows())
            return PrivateFiles.Create(path, FileOptions.DeleteOnClose);
        var file = PrivateFiles.Create(path);
        File.Delete(path);
        return file;
    }
}
