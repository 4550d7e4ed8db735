-- The rules of the partitions strict and slices, in the plug-in that real sites use for theirs.

local function refuse(message)
    slurm.log_user("%s", message)
    return slurm.ERROR
end

function slurm_job_submit(job, partitions, user)
    if job.partition ~= "strict" and job.partition ~= "slices" then
        return slurm.SUCCESS
    end
    if job.account ~= "4711" then
        return slurm.ESLURM_INVALID_ACCOUNT
    end
    if job.qos ~= "normal" then
        return refuse("Jobs must name a QOS")
    end
    if job.min_mem_per_cpu == nil or job.min_mem_per_cpu > 2000 then
        return refuse("Request memory with --mem-per-cpu, at most 2000 MB")
    end
    local resources = (job.tres_per_node or "") .. (job.tres_per_job or "")
    if resources:find("gpu") or (job.partition == "slices") ~= (resources:find("shard") ~= nil) then
        return refuse("GPUs are shared: request --gres=shard:N, in the partition slices only")
    end
    return slurm.SUCCESS
end

function slurm_job_modify(request, job, partitions, user)
    return slurm.SUCCESS
end
