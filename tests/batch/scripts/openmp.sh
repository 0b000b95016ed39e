#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Compiles a Fortran solver on the local disk, and runs it there with threads and a scratch unit.
# needs: gfortran
#SBATCH --cpus-per-task=2
set -e
module load simulate
export OMP_NUM_THREADS=$SLURM_CPUS_PER_TASK OMP_WAIT_POLICY=passive GFORTRAN_TMPDIR=/scratch/$SLURM_JOB_ID
mkdir "$GFORTRAN_TMPDIR"
pushd "$GFORTRAN_TMPDIR" >/dev/null
cat >solver.f90 <<'END'
program solver
  real(8) :: u(20000) = 1
  integer :: step, i
  open(10, status='scratch', form='unformatted')
  do step = 1, 8
    call execute_command_line('simulate ' // achar(48 + step))
    !$omp parallel do
    do i = 1, size(u)
      u(i) = cos(u(i) * i)
    end do
    write(10) u
  end do
  rewind(10)
  do step = 1, 8
    read(10) u
    write(11, *) step, sum(u)
  end do
end program
END
gfortran -fopenmp -o solver solver.f90
srun ./solver >solver.log
popd >/dev/null
cp "$GFORTRAN_TMPDIR"/{solver.log,fort.11} .
rm -r "$GFORTRAN_TMPDIR"
tail -n 1 fort.11
