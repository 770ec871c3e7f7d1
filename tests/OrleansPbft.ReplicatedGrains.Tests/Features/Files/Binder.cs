namespace OrleansPbft.ReplicatedGrains.Tests;

public interface IBinder : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Returns the file's readers.</summary>
    Task<string[]> Attach(FileReference file);

    Task<bool> Detach(FileReference file);

    Task Close();

    Task<FileReference[]> List();
}

public sealed class Binder : ReplicatedGrain, IBinder
{
    private readonly List<FileReference> _files = [];

    public Task<string[]> Attach(FileReference file)
    {
        _files.Add(file);
        return Task.FromResult(AcceptFile(file).ToArray());
    }

    [AllowWhenFull]
    public Task<bool> Detach(FileReference file)
    {
        _files.Remove(file);
        return Task.FromResult(DeleteFile(file));
    }

    public Task Close()
    {
        DeleteGrain();
        return Task.CompletedTask;
    }

    public Task<FileReference[]> List() => Task.FromResult(_files.ToArray());
}
